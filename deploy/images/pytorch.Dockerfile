# SPDX-License-Identifier: Apache-2.0
# Adds GossipGraD's wheel and your code to an image that has PyTorch. PROJECT is the directory of your code:
#   docker build -f deploy/images/pytorch.Dockerfile --build-context wheel=dist -t REGISTRY/train:1 PROJECT
ARG BASE_IMAGE=docker.io/pytorch/pytorch:2.9.1-cuda12.8-cudnn9-runtime
FROM ${BASE_IMAGE}
USER 0

# Some base images use the system's Python, which pip does not change without this variable.
ARG PIP_BREAK_SYSTEM_PACKAGES=1
# hadolint ignore=DL3022
RUN --mount=type=bind,from=wheel,target=/wheel \
    python -m pip install --no-cache-dir --no-index /wheel/gossipgrad-*.whl && \
    gg-worker --version && \
    install -d -o 65532 -g 65532 /workspace

WORKDIR /workspace
COPY --chown=65532:65532 . .
RUN if [ -f requirements.txt ]; then python -m pip install --no-cache-dir -r requirements.txt; fi

# Libraries keep caches in HOME, and torch asks for the name of a user whom the image does not know.
ENV HOME=/tmp USER=gossipgrad
USER 65532:65532
