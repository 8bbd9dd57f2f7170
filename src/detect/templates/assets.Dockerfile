COPY --from=node:@version@-slim --chown=app /usr/local /opt/node
ENV PATH=/opt/node/bin:$PATH
@tools@
RUN @secrets@@install@
RUN @secrets@@build@
