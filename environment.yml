# SPDX-License-Identifier: Apache-2.0
# Compiler and libraries from conda-forge, for any Linux and without root (docs/install.md):
#   conda env create -f environment.yml && conda activate gossipgrad
name: gossipgrad
channels:
  - conda-forge
  - nodefaults
dependencies:
  - gxx 16.*
  - cmake >=4.4
  - ninja
  - pkg-config
  - ccache
  - python >=3.9
  - pip
  - libgrpc
  - libprotobuf
  - libabseil
  - openssl
  - onednn >=3 *omp*
  - spdlog
  - prometheus-cpp
  - libboost-headers
  - libsqlite
  - yaml-cpp
  - cli11
  - nlohmann_json
  - xxhash
  - libutf8proc
  - zlib
  - libjpeg-turbo
  - libpng
  - libwebp-base
  - giflib
  - libtiff >=4.5
  - leptonica
  - libcurl
  - rdma-core
  - gtest
  - gmock
  - benchmark
