# SPDX-License-Identifier: Apache-2.0
# Builds the mock into OUT, with the headers and libraries of the wheels that PYTHON has. Run it in the project's root.
here := tests/support/mock_cuda
wheels := $(realpath $(shell $(PYTHON) -I -c "import sysconfig; print(sysconfig.get_path('purelib'))"))
includes := nvidia/cu13 nvidia/nccl torch triton/backends/nvidia
options := -std=c++23 -fPIC -Wall -Wextra -I$(CURDIR) $(includes:%=-isystem $(wheels)/%/include)
compile := $(shell command -v ccache) $(CXX) $(options) -O1 -c
common := $(wildcard $(here)/*.h) core/sync.h $(here)/Makefile
runtime := $(filter-out %/operators.cc,$(wildcard $(here)/*.cc))

.PHONY: all command
.DELETE_ON_ERROR:

all: $(OUT)/operators.so $(OUT)/libcuda.so.1

# scripts/check-tidy asks for this.
command:
	@echo $(CXX) $(options)

$(OUT)/libcuda.so.1: $(runtime) $(common)
	printf '#include "%s"\n' $(runtime) >$(OUT)/runtime.cc
	$(compile) $(OUT)/runtime.cc -o $(OUT)/runtime.o
	$(CXX) -shared -Wl,-soname,libcuda.so.1 $(OUT)/runtime.o -o $@

$(OUT)/operators.so: $(here)/operators.cc $(common)
	$(compile) $< -o $(OUT)/operators.o
	$(CXX) -shared $(OUT)/operators.o -L$(wheels)/torch/lib -ltorch_cpu -lc10 -lc10_cuda -o $@
