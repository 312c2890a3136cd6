// SPDX-License-Identifier: Apache-2.0
//
// GG_PIXEL_CLONES in front of a function also compiles it for AVX2; the loader picks one version.
// No version has fused multiply-add, so all x86 workers compute the same pixels. Not with
// sanitizers: their run-time is not ready when the loader resolves such functions.
#ifndef GOSSIPGRAD_WORKER_DATA_IMAGE_CLONES_H_
#define GOSSIPGRAD_WORKER_DATA_IMAGE_CLONES_H_

#if defined(__x86_64__) && defined(__GNUC__) && !defined(__clang__) && \
    !defined(__SANITIZE_THREAD__) && !defined(__SANITIZE_ADDRESS__)
#define GG_PIXEL_CLONES __attribute__((target_clones("avx2", "default")))
#else
#define GG_PIXEL_CLONES
#endif

#endif  // GOSSIPGRAD_WORKER_DATA_IMAGE_CLONES_H_
