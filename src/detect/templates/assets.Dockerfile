COPY --from=node:@version@-slim@owner@ /usr/local /opt/node
ENV PATH=/opt/node/bin:$PATH
@tools@
RUN @secrets@@install@
RUN @secrets@@build@
