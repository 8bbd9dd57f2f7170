FROM ruby:@version@
RUN useradd --create-home --uid 10001 app && install -d -o app -g app /app@volumes@
USER app
WORKDIR /app
ENV @environment@
@arguments@
@install@
@assets@
@build@
@finish@
