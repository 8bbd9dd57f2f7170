FROM node:@version@-slim
@tools@
RUN install -d -o node -g node /app@volumes@
USER node
WORKDIR /app
@arguments@
@install@
ENV NODE_ENV=production HOST=0.0.0.0 PATH=/app/node_modules/.bin:$PATH
@build@
# Unlike sh, bash lets the command of a script replace it, so the server gets the stop signal.
ENV npm_config_script_shell=/bin/bash
@finish@
