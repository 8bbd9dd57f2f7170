# The Debian release is fixed, because another one may sort text differently.
FROM postgres:17-bookworm
RUN apt-get update \
 && apt-get install -y --no-install-recommends python3-venv socat \
 && rm -rf /var/lib/apt/lists/* \
 && python3 -m venv /opt/patroni \
 && /opt/patroni/bin/pip install --no-cache-dir 'patroni[consul,psycopg2-binary]==4.1.*'
ENV PATH=/opt/patroni/bin:$PATH
