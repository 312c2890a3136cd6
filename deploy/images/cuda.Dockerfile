# SPDX-License-Identifier: Apache-2.0
# The image of cpu.Dockerfile with the device of NVIDIA GPUs. From the project's root, when that one is built:
#   docker build -f deploy/images/cuda.Dockerfile -t localhost/gossipgrad/gossipgrad:0.7.0-cuda .
# Compiler and libraries are NVIDIA's packages on PyPI: its images are of other distributions than the libraries that the programs need.
# Behind a proxy with certificates of its own: --secret id=certificates,src=/etc/ssl/certs/ca-certificates.crt
ARG BASE_IMAGE=localhost/gossipgrad/gossipgrad:0.7.0
ARG BUILD_IMAGE=debian:12-slim
# As in cpu.Dockerfile.
ARG PROGRAMS=source

# cuDNN opens NVRTC for the kernels that it compiles at run time.
FROM ${BUILD_IMAGE} AS libraries
RUN --mount=type=bind,source=deploy/images,target=/setup/images --mount=type=secret,id=certificates \
    /setup/images/install-nvidia /usr/local/cuda nvidia-cublas==13.1.0.3 nvidia-cudnn-cu13==9.19.0.56 \
    nvidia-cuda-nvrtc==13.0.88

FROM libraries AS source
WORKDIR /src
COPY scripts/packages scripts/install-deps scripts/install-toolchain scripts/lib.sh scripts/
COPY --from=docker.io/mambaorg/micromamba:2 /bin/micromamba /usr/local/bin/
RUN scripts/install-deps build deb && scripts/install-toolchain /opt/toolchain
ENV PATH=/opt/toolchain/bin:${PATH}
RUN --mount=type=bind,source=deploy/images,target=/setup/images --mount=type=secret,id=certificates \
    /setup/images/install-nvidia /usr/local/cuda nvidia-cuda-nvcc==13.0.88 nvidia-cuda-crt==13.0.88 nvidia-nvvm==13.0.88 \
    nvidia-cuda-runtime==13.0.96 nvidia-cuda-cccl==13.0.85
ENV PATH=/usr/local/cuda/bin:${PATH}
COPY . .
RUN CMAKE_ARGS=-DGG_WITH_CUDA=ON scripts/package deb && mv dist /package

FROM ${BUILD_IMAGE} AS prebuilt
# hadolint ignore=DL3022
COPY --from=built *.deb /package/

# hadolint ignore=DL3006
FROM ${PROGRAMS} AS programs

FROM ${BASE_IMAGE}
ARG VERSION=0.7.0
USER 0
# /usr/local/lib is where the loader searches; the licences have to come along.
COPY --from=libraries /usr/local/cuda/lib/*.so.* /usr/local/lib/
COPY --from=libraries /usr/local/cuda/dist-info /usr/share/doc/nvidia
RUN --mount=type=bind,from=programs,source=/package,target=/setup/package \
    --mount=type=bind,source=deploy/images,target=/setup/images \
    ldconfig && /setup/images/furnish "${VERSION}" /setup/package/*.deb
# What NVIDIA's container runtime looks at.
ENV NVIDIA_VISIBLE_DEVICES=all NVIDIA_DRIVER_CAPABILITIES=compute,utility
USER 65532:65532
