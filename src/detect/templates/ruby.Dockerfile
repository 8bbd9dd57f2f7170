FROM ruby:@version@ AS build
WORKDIR /app
ENV @environment@
@arguments@
@install@
@assets@
@build@

FROM ruby:@version@@variant@
@runtime@
RUN useradd --create-home --uid 10001 app && install -d -o app -g app /app@volumes@
USER app
WORKDIR /app
COPY --from=build --chown=app /usr/local/bundle /usr/local/bundle
COPY --from=build --chown=app /app .
ENV @environment@ MALLOC_ARENA_MAX=2
@finish@
