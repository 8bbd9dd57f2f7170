FROM @builder@ AS build
WORKDIR /app
@arguments@
@install@
RUN @secrets@@build@
RUN cp "$(ls -S @archives@ | head -n 1)" /ROOT.war

# Tomcat 9 provides javax.servlet, and later versions provide jakarta.servlet.
FROM tomcat:@tomcat@-jre@version@
RUN useradd --create-home --uid 10001 app && install -d -o app -g app webapps conf/Catalina@volumes@
RUN sed -i 's/port="8080"/port="@port@"/; s/port="8005"/port="-1"/' conf/server.xml
USER app
COPY --from=build /ROOT.war webapps/
ENV JAVA_TOOL_OPTIONS=-XX:MaxRAMPercentage=60.0
@finish@
