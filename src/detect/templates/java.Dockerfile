FROM @builder@ AS build
WORKDIR /app
@arguments@
@install@
RUN @secrets@@build@
# The largest archive is the one that includes the dependencies.
RUN ln -sf "$(ls -S @archives@ | head -n 1)" app.jar && test -f app.jar

FROM eclipse-temurin:@version@-jre
RUN useradd --create-home --uid 10001 app && install -d -o app -g app /app@volumes@
USER app
WORKDIR /app
COPY --from=build --chown=app /app .
ENV JAVA_TOOL_OPTIONS=-XX:MaxRAMPercentage=60.0 SERVER_PORT=@port@ QUARKUS_HTTP_PORT=@port@
@finish@
