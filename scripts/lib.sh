# SPDX-License-Identifier: Apache-2.0
# Shared by the scripts of this folder; sourced, with the project's root as working directory.

# python_tools leaves it to Python to compile the few modules that are used, which it must then be allowed to keep.
unset PYTHONDONTWRITEBYTECODE

# say WORDS...: one line about what happens now, with the minutes that the script has run.
say() { printf '\n== [%d:%02d] %s\n' $((SECONDS / 60)) $((SECONDS % 60)) "$*"; }

# join_with SEPARATOR WORD...
join_with() {
  local joined
  printf -v joined "%s$1" "${@:2}"
  echo "${joined%"$1"}"
}

# How many tests run at once. Most of them wait for daemons half of the time.
test_slots() {
  local cpus
  cpus=$(env -u OMP_NUM_THREADS nproc)
  echo $((cpus < 8 ? 2 * cpus : 16))
}

has_apt() { command -v apt-get >/dev/null && command -v dpkg-query >/dev/null; }

# False in the conda environment of environment.yml, which brings its own compiler and libraries.
uses_system_packages() { [ -z "${CONDA_PREFIX:-}" ] || [ ! -x "$CONDA_PREFIX/bin/grpc_cpp_plugin" ] || [ ! -x "$CONDA_PREFIX/bin/c++" ]; }

# configure PRESET [OPTION...]: prints only if it fails. Options stay in the build directory's cache.
configure() {
  local preset=$1 log=build/configure-$1.log
  shift
  mkdir -p build
  cmake --preset "$preset" "$@" >"$log" 2>&1 || { cat "$log"; return 1; }
}

# configure_release [OPTION...]: the one build of scripts/quickstart and scripts/test. It keeps its settings, so that
# nothing is compiled twice. GG_WITH_CUDA and GG_WERROR in the environment change them; a GPU turns CUDA on.
configure_release() {
  local options=()
  [ -f build/release/build.ninja ] || options=(-DGG_BUILD_TESTS=OFF -DGG_WITH_CUDA=OFF)
  if [ -n "${GG_WITH_CUDA:-}" ]; then
    options+=("-DGG_WITH_CUDA=$GG_WITH_CUDA")
  elif [ -e /dev/nvidiactl ] || nvidia-smi -L >/dev/null 2>&1; then
    options+=(-DGG_WITH_CUDA=AUTO)
  fi
  configure release "${options[@]}" ${GG_WERROR:+"-DGG_WERROR=$GG_WERROR"} "$@" || return
  sed -n 's/^-- \(Building without CUDA\)/\1/p' build/configure-release.log >&2
}

# build PRESET [TARGET...]: configures where needed and builds.
build() {
  local preset=$1
  shift
  say "building preset '$preset' in build/$preset"
  [ -f "build/$preset/build.ninja" ] || configure "$preset" || return
  cmake --build "build/$preset" --parallel "$(nproc)" ${1:+--target "$@"}
}

# test_names PRESET CTEST-OPTION...: the tests that these options of ctest select.
test_names() { ctest --test-dir "build/$1" -N "${@:2}" 2>/dev/null | sed -n 's/^ *Test *#[0-9]*: //p'; }

# known_targets PRESET: those lines of the standard input that name a target.
known_targets() { grep -xFf <(ninja -C "build/$1" -t targets all | sed -n 's/: phony$//p'); }

# build_tests PRESET CTEST-OPTION...: builds only the test programs that these options of ctest select.
build_tests() {
  local preset=$1 targets
  shift
  configure "$preset" || return
  mapfile -t targets < <(test_names "$preset" "$@" | known_targets "$preset")
  [ "${#targets[@]}" -gt 0 ] || { echo "no test program of preset '$preset' matches: $*" >&2; return 1; }
  build "$preset" "${targets[@]}"
}

# python_tools FOLDER REQUIREMENTS: an environment of Python with these packages, made anew when the list has changed.
python_tools() (
  mkdir -p "$(dirname "$1")"
  exec 8>"$1.lock"
  flock 8
  cmp -s "$2" "$1/installed.txt" && return
  # Without pip in it: Debian has ensurepip in a package of its own.
  python3 -m venv --without-pip --clear "$1" &&
    python3 -m pip --python "$1/bin/python" install --quiet --no-compile --disable-pip-version-check -r "$2" &&
    cp "$2" "$1/installed.txt"
)

conda_program() { command -v micromamba || command -v mamba || command -v conda; }

# in_conda COMMAND...: runs it in the environment of environment.yml, solved for the oldest glibc that the wheel supports.
in_conda() {
  local prefix=$PWD/build/conda-env
  if ! cmp -s environment.yml "$prefix/environment.yml"; then
    rm -rf "$prefix" build/conda
    CONDA_OVERRIDE_GLIBC=2.28 "$(conda_program)" env create --yes --quiet --prefix "$prefix" --file environment.yml || return
    cp environment.yml "$prefix"
  fi
  "$(conda_program)" run --prefix "$prefix" "$@"
}
