# SPDX-License-Identifier: Apache-2.0
gg_test(ggctl_jobfile_test SRCS chosen_fields_test.cc job_file_test.cc script_job_test.cc simulator_test.cc spec_writer_test.cc spellings_test.cc text_test.cc DEPS core core/spec ggctl/jobfile ggctl/simulator EXT json ABSL status strings
        LABELS unit TURNS)
target_compile_definitions(ggctl_jobfile_test PRIVATE
  GG_TESTDATA="${CMAKE_CURRENT_SOURCE_DIR}/../testdata" GG_EXAMPLES="${PROJECT_SOURCE_DIR}/examples"
  GG_RELEASES="${PROJECT_SOURCE_DIR}/tests/cluster/state_directories")
