FROM python:@version@ AS build
ENV PIP_NO_CACHE_DIR=1 PYTHONDONTWRITEBYTECODE=1
@tools@
RUN @venv@
ENV VIRTUAL_ENV=/opt/venv PATH=/opt/venv/bin:$PATH
WORKDIR /app
@arguments@
@install@
@assets@
ENV @environment@
@build@
@temporary_database@

FROM python:@version@@variant@
@runtime@
RUN useradd --create-home --uid 10001 app && install -d -o app -g app /app@volumes@
USER app
WORKDIR /app
COPY --from=build --chown=app /opt/venv /opt/venv
COPY --from=build --chown=app /app .
ENV VIRTUAL_ENV=/opt/venv PATH=/opt/venv/bin:$PATH PYTHONUNBUFFERED=1 FORWARDED_ALLOW_IPS=*
ENV @environment@
@finish@
