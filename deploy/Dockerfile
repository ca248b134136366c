# Two images. Build both from one checkout, in its top folder:
#
#	docker build -f deploy/Dockerfile --build-arg VERSION=v1.2.3 -t weir .
#	docker build -f deploy/Dockerfile --build-arg VERSION=v1.2.3 -t weir-builder --target builder .
#
# A Go plugin loads only in the executable that it was built for. The builder therefore keeps the toolchain, the source
# and the modules that made weir, and the runtime image gets a copy of that same executable.
FROM golang:1.27-trixie AS builder
ARG VERSION
ENV GOCACHE=/var/cache/go/build GOMODCACHE=/var/cache/go/mod
WORKDIR /opt/weir
COPY . .
# The example job proves that plugins load, and fills the build cache for them. Any user may add to the caches, so that
# the image works with docker run --user.
RUN make build LDFLAGS_GO="-s -w -X main.release=$VERSION" \
	&& ln -s /opt/weir/bin/weir /opt/weir/bin/weir-sql /usr/local/bin/ \
	&& weir build ./examples/retail/revenue -o example.wj && rm example.wj \
	&& chmod -R a+rX /opt/weir && chmod -R a+rwX /var/cache/go
WORKDIR /job
ENTRYPOINT ["weir"]

FROM debian:trixie-slim AS runtime
# Python runs DAG tasks and reads Airflow files, which use Jinja, Pendulum and the database drivers. curl serves shell
# tasks and health checks. Versions are not pinned, because Debian removes those that a security update replaces.
#
# /opt/pyspark has what weir would install for a PySpark script. sitecustomize puts it at the end of the module path of
# every virtual environment. So pip downloads nothing for a script, and a project's own versions still come first.
# WEIR_PYTHON_INTERPRETER would make weir ignore those.
RUN apt-get update && apt-get install -y --no-install-recommends ca-certificates curl libstdc++6 tini tzdata \
		python3 python3-jinja2 python3-pendulum python3-psycopg python3-pymysql python3-venv \
	&& rm -rf /var/lib/apt/lists/* \
	&& python3 -m venv /tmp/pip && install="/tmp/pip/bin/pip install --no-cache-dir --target /opt/pyspark" \
	&& $install pyspark-client==4.2.0 pyarrow==27.0.0 numpy==2.6.0 pandas==2.3.3 importlib-metadata==10.2.0 \
	&& $install --no-deps delta-spark==4.4.0 && rm -r /tmp/pip \
	&& echo 'import sys; sys.path.append("/opt/pyspark")' | tee -a /etc/python3.*/sitecustomize.py \
	&& useradd --no-log-init --uid 10001 --create-home --home-dir /var/lib/weir weir
COPY --from=builder /opt/weir/bin/weir /opt/weir/bin/weir-sql /usr/local/bin/
USER 10001
WORKDIR /var/lib/weir
# tini reaps the processes that tasks leave behind, and passes signals on to weir alone.
ENTRYPOINT ["tini", "--", "weir"]
