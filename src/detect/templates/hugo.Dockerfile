FROM debian:stable-slim
RUN apt-get update && apt-get install -y --no-install-recommends hugo ca-certificates git@packages@
WORKDIR /app
@arguments@
COPY . .
RUN @secrets@hugo --minify --baseURL / --destination public
@finish@
