# The Debian release is fixed, because another one may sort text differently.
FROM postgres:17-bookworm
RUN apt-get update \
 && apt-get install -y --no-install-recommends patroni python3-consul socat \
 && rm -rf /var/lib/apt/lists/*
