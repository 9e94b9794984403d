# One image for every service: docker run IMAGE run reconciler --site primary
# `deploy/image/build` puts the packages into packages/ARCH first, so that no layer holds an installer or its settings.
# It puts the result of native.Dockerfile into native/ARCH.
ARG BASE=python:3.14-slim-trixie

FROM ${BASE} AS compiled
ARG ARCH=amd64
COPY packages/${ARCH} /opt/finality
# The file system will be read-only: what is not compiled here would be compiled at each start.
RUN python3 -m compileall -q -j 0 /opt/finality

FROM ${BASE}
ARG ARCH=amd64
ARG VERSION=unknown
ARG COMMIT=unknown
LABEL org.opencontainers.image.title="Finality" \
      org.opencontainers.image.licenses="Apache-2.0" \
      org.opencontainers.image.version="${VERSION}" \
      org.opencontainers.image.revision="${COMMIT}"
COPY --from=compiled /opt/finality /opt/finality
COPY native/${ARCH} /
ENV PYTHONPATH=/opt/finality \
    PYTHONDONTWRITEBYTECODE=1 \
    FINALITY_CONFIG=/etc/finality/finality.toml \
    FINALITY_HTTP=0.0.0.0:9464
# A volume that is mounted here takes this owner, so the job index can be written to it.
RUN python3 -c "import os; path = '/var/lib/finality'; os.makedirs(path); os.chown(path, 10001, 10001)"
USER 10001:10001
WORKDIR /etc/finality
EXPOSE 9464
# The check uses only bash's built-in commands. Starting Python for it takes longer than the timeout on a busy machine.
HEALTHCHECK --interval=5s --timeout=10s --start-period=180s --retries=6 \
    CMD ["bash", "-c", "exec </dev/tcp/127.0.0.1/9464 && printf 'GET /readyz HTTP/1.0\\r\\n\\r\\n' >&0 && mapfile -t lines && echo \"${lines[-1]}\" && [[ $lines == *' 200 '* ]]"]
ENTRYPOINT ["python3", "-m", "finality"]
