FROM docker.io/library/debian:12 AS build
COPY --from=docker.io/mambaorg/micromamba:2 /bin/micromamba /usr/local/bin/
COPY install_toolchain check_toolchain setup /opt/nomad-lite/tools/
RUN apt-get update && apt-get install -y --no-install-recommends ca-certificates && /opt/nomad-lite/tools/install_toolchain && micromamba clean --all --yes
# Only in this image do those programs and GCC's runtime libraries become the defaults.
RUN ln -s /opt/nomad-lite-toolchain/bin/* /usr/local/bin/ && echo /opt/nomad-lite-toolchain/gcc/lib >/etc/ld.so.conf.d/00-nomad-lite-toolchain.conf && ldconfig
RUN /opt/nomad-lite/tools/setup release && git config --system --add safe.directory '*'

FROM build AS test
COPY delegate_cgroups /usr/local/bin/
ENTRYPOINT ["delegate_cgroups"]
RUN /opt/nomad-lite/tools/setup test && rm -rf /opt/nomad-lite
