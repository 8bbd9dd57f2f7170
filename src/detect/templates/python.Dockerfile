FROM python:@version@@variant@
ENV PYTHONUNBUFFERED=1 PIP_NO_CACHE_DIR=1
@tools@
RUN useradd --create-home --uid 10001 app && install -d -o app -g app /app /opt/venv@volumes@
USER app
RUN python -m venv /opt/venv
ENV VIRTUAL_ENV=/opt/venv PATH=/opt/venv/bin:$PATH
WORKDIR /app
@arguments@
@install@
@assets@
@build@
@finish@
