FROM node:@version@ AS dependencies
@tools@
RUN install -d -o node -g node /app
USER node
WORKDIR /app
@arguments@
@install@
@site@

# Neither the compiler nor the package manager's cache is part of this stage.
FROM node:@version@@variant@
@tools@
@runtime@
RUN install -d -o node -g node /app@volumes@
USER node
WORKDIR /app
COPY --from=dependencies --chown=node /app .
@arguments@
@build@
# Unlike sh, bash lets the command of a script replace it, so the server gets the stop signal.
ENV npm_config_script_shell=/bin/bash
@finish@
