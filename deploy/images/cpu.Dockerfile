# SPDX-License-Identifier: Apache-2.0
# gg-coordinator, gg-worker and ggctl for machines without a GPU. From the project's root:
#   docker build -f deploy/images/cpu.Dockerfile -t localhost/gossipgrad/gossipgrad:0.7.0 .
# (podman 4 needs --build-arg PROGRAMS=source as well.) Without a container engine: deploy/images/build.
ARG BASE_IMAGE=debian:12-slim
# source: build the .deb of what is here. prebuilt: take the one that scripts/package has written on the same Debian:
#   docker build -f deploy/images/cpu.Dockerfile --build-arg PROGRAMS=prebuilt --build-context built=dist .
ARG PROGRAMS=source

FROM ${BASE_IMAGE} AS source
WORKDIR /src
COPY scripts/packages scripts/install-deps scripts/install-toolchain scripts/lib.sh scripts/
COPY --from=docker.io/mambaorg/micromamba:2 /bin/micromamba /usr/local/bin/
RUN scripts/install-deps build deb && scripts/install-toolchain /opt/toolchain
ENV PATH=/opt/toolchain/bin:${PATH}
COPY . .
RUN CMAKE_ARGS=-DGG_WITH_CUDA=OFF scripts/package deb && mv dist /package

FROM ${BASE_IMAGE} AS prebuilt
# hadolint ignore=DL3022
COPY --from=built *.deb /package/

# hadolint ignore=DL3006
FROM ${PROGRAMS} AS programs

FROM ${BASE_IMAGE}
ARG VERSION=0.7.0
ARG REVISION=unknown
LABEL org.opencontainers.image.title="GossipGraD" \
      org.opencontainers.image.description="Trains neural networks on many machines by gossip instead of an all-reduce" \
      org.opencontainers.image.licenses="Apache-2.0" \
      org.opencontainers.image.version="${VERSION}" \
      org.opencontainers.image.revision="${REVISION}"
RUN --mount=type=bind,from=programs,source=/package,target=/setup/package \
    --mount=type=bind,source=deploy/images,target=/setup/images \
    /setup/images/furnish "${VERSION}" /setup/package/*.deb
COPY deploy/images/gg-health /usr/local/bin/

# The cache is outside /var/lib/gossipgrad, where a worker's jobs may write.
ENV HOME=/var/lib/gossipgrad GOSSIPGRAD_CACHE_DIR=/var/cache/gossipgrad
WORKDIR /var/lib/gossipgrad
VOLUME /var/lib/gossipgrad /var/cache/gossipgrad
USER 65532:65532
HEALTHCHECK --interval=10s --timeout=5s --start-period=60s CMD ["gg-health"]
CMD ["ggctl", "--help"]
