FROM debian:stable-slim
RUN apt-get update && apt-get install -y --no-install-recommends ca-certificates curl git@packages@
ARG HUGO_VERSION=@version@
RUN curl -fsSL "https://github.com/gohugoio/hugo/releases/download/v$HUGO_VERSION/hugo_extended_${HUGO_VERSION}_@platform@.tar.gz" \
    | tar -xz -C /usr/local/bin hugo
WORKDIR /app
@arguments@
COPY . .
RUN @secrets@hugo --minify --baseURL / --destination public
@finish@
