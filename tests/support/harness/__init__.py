# SPDX-License-Identifier: Apache-2.0
"""Starts processes, network namespaces and real daemons for the tests and the benchmarks.

It needs only the standard library. Put tests/support on the path to import it.
"""
