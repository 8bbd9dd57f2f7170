FROM debian:12
COPY setup /opt/nomad-lite/tools/setup
COPY delegate_cgroups /usr/local/bin/
ENTRYPOINT ["delegate_cgroups"]
RUN /opt/nomad-lite/tools/setup test && rm -rf /opt/nomad-lite && git config --system --add safe.directory '*'
