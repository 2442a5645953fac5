# zkprov for CI and jump hosts: docs/start/install.md says how it is built and run. Each stage is pinned by the version of its base.
FROM docker.io/library/python:3.14.8-slim-trixie AS build
WORKDIR /src
COPY requirements/installer.lock requirements/
RUN python -m pip install --no-cache-dir --require-hashes -r requirements/installer.lock
COPY . .
# Build requirements and dependencies have the locked versions. The build checks their hashes too.
RUN uv build --wheel --build-constraints requirements/main.lock --require-hashes --out-dir /dist \
    && uv venv /opt/zkprov \
    && uv pip install --python /opt/zkprov/bin/python --constraints requirements/main.lock --compile-bytecode \
        "$(echo /dist/*.whl)[notify,kubernetes]"

FROM docker.io/library/python:3.14.8-slim-trixie
# The newest patched ssh is wanted, not a pinned one.
# hadolint ignore=DL3008
RUN apt-get update \
    && apt-get install -y --no-install-recommends openssh-client \
    && rm -rf /var/lib/apt/lists/* \
    && useradd --uid 10001 --create-home --shell /bin/sh zkprov \
    && install -d -o zkprov -g zkprov /state
COPY --from=build /opt/zkprov /opt/zkprov
ENV PATH=/opt/zkprov/bin:$PATH \
    XDG_STATE_HOME=/state
USER 10001:10001
VOLUME /state
WORKDIR /srv
ENTRYPOINT ["zkprov"]
CMD ["--help"]
