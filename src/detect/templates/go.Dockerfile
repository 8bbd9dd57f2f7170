FROM golang:@version@ AS build
ENV GOTOOLCHAIN=auto
WORKDIR /app
@arguments@
@install@
@build@
RUN @secrets@go build -trimpath -o bin/ @packages@

FROM debian:stable-slim
COPY --from=build /etc/ssl/certs/ca-certificates.crt /etc/ssl/certs/
RUN useradd --create-home --uid 10001 app && install -d -o app -g app /app@volumes@
USER app
WORKDIR /app
COPY --from=build --chown=app /app .
ENV PATH=/app/bin:$PATH GIN_MODE=release
@finish@
