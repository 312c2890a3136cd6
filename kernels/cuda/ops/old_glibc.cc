// SPDX-License-Identifier: Apache-2.0
//
// nvcc's host compiler may be the system's, while the programs link against an older glibc, as the
// wheel's do. Its std::shared_ptr then reads a flag that came with glibc 2.32.
#if !__has_include(<sys/single_threaded.h>)
extern "C" {
// 0 is always safe. The flag is hidden, so that a newer glibc keeps its own.
[[gnu::visibility("hidden")]] char __libc_single_threaded = 0;
}
#endif
