# SPDX-License-Identifier: Apache-2.0
# Adds GossipGraD's wheel and your code to an image that has PyTorch. PROJECT is the directory of your code:
#   docker build -f deploy/images/pytorch.Dockerfile --build-context wheel=dist -t REGISTRY/train:1 PROJECT
ARG BASE_IMAGE=docker.io/pytorch/pytorch:2.16.0-cuda13.2-cudnn9-runtime
FROM ${BASE_IMAGE}
USER 0

# Triton, which runs the codec on a GPU, needs a C compiler and Python's headers. NCCL and gg-worker load libibverbs for RDMA.
# hadolint ignore=DL3008
RUN if command -v apt-get >/dev/null; then \
      set -- gcc libc6-dev libibverbs1 ibverbs-providers && \
      headers=$(python -c 'import sysconfig; print(sysconfig.get_config_var("INCLUDEPY"))') && \
      if [ ! -f "$headers/Python.h" ]; then set -- "$@" python3-dev; fi && \
      apt-get update -qq && \
      DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends "$@" && \
      rm -rf /var/lib/apt/lists/*; \
    fi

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

# This check compiles against Python.h, and compiles the codec's kernels. It comes last, since requirements may replace torch.
RUN if python -c 'import importlib.util, sys; sys.exit(not importlib.util.find_spec("triton"))'; then \
      TRITON_CACHE_DIR=/tmp/triton-check python -m gossipgrad._coded.gpu.offline && \
      rm -rf /tmp/triton-check; \
    else \
      echo "This image has no Triton, so it compresses only on CPUs."; \
    fi

# Libraries keep caches in HOME, and torch asks for the name of a user whom the image does not know.
ENV HOME=/tmp USER=gossipgrad
USER 65532:65532
