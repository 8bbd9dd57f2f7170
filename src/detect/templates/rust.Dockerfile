FROM rust:@version@ AS build
WORKDIR /app
@arguments@
@install@
RUN @secrets@@build@ && mkdir /out && find target/release -maxdepth 1 -type f -perm -100 -exec cp {} /out \;

FROM debian:stable-slim
COPY --from=build /etc/ssl/certs/ca-certificates.crt /etc/ssl/certs/
@tools@
RUN useradd --create-home --uid 10001 app && install -d -o app -g app /app@volumes@
USER app
WORKDIR /app
COPY --chown=app . .
COPY --from=build /out target/release
ENV PATH=/app/target/release:$PATH ROCKET_ADDRESS=0.0.0.0 ROCKET_PORT=@port@
@finish@
