// SPDX-License-Identifier: Apache-2.0
#include "kernels/check/kernel_run.h"
