FROM debian:12
COPY --from=mambaorg/micromamba:2 /bin/micromamba /usr/local/bin/
COPY install_toolchain check_toolchain setup /opt/nomad-lite/tools/
COPY delegate_cgroups /usr/local/bin/
ENTRYPOINT ["delegate_cgroups"]
RUN apt-get update && apt-get install -y --no-install-recommends ca-certificates && /opt/nomad-lite/tools/install_toolchain && micromamba clean --all --yes
RUN /opt/nomad-lite/tools/setup test && rm -rf /opt/nomad-lite && git config --system --add safe.directory '*'
