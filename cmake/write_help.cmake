# SPDX-License-Identifier: Apache-2.0
# Install step (GgInstall.cmake): runs the programs of programs_dir and writes man pages and completions into help_dir.
# Defaults in the help must not depend on who builds.
set(ENV{HOME} /HOME)
unset(ENV{XDG_CACHE_HOME})
unset(ENV{GOSSIPGRAD_CACHE_DIR})

function(program_output out program)
  execute_process(COMMAND "${programs_dir}/${program}" ${ARGN} OUTPUT_VARIABLE text TIMEOUT 60 COMMAND_ERROR_IS_FATAL ANY)
  set(${out} "${text}" PARENT_SCOPE)
endfunction()

function(write_from_ggctl file)
  program_output(text ggctl ${ARGN})
  file(WRITE "${help_dir}/${file}" "${text}")
endfunction()

function(write_daemon_page program summary)
  program_output(text ${program} --help)
  string(REPLACE "${programs_dir}/" "" text "${text}")
  string(REPLACE "/HOME" "~" text "${text}")
  string(REPLACE "\\" "\\e" text "${text}")
  # An option, which two spaces or the line's end separate from its description, becomes a tagged paragraph.
  string(REGEX REPLACE "\n  (        )?(-[^ \n]*( [^ \n]+)*) *" "\n@TP\n\\2\n" text "${text}")
  string(REGEX REPLACE "\n[ \n]*" "\n\\\\&" text "${text}")  # so that no line is taken for a roff request
  string(REPLACE "\\&@TP" ".TP" text "${text}")
  string(REGEX REPLACE "\\\\&(Usage:|Options:|OPTIONS:)" ".PP\n\\1" text "${text}")
  string(REPLACE "-" "\\-" text "${text}")
  string(TOUPPER ${program} title)
  file(WRITE "${help_dir}/man/man1/${program}.1"
       ".TH ${title} 1 \"\" \"GossipGraD ${version}\" \"User Commands\"\n.SH NAME\n${program} \\- ${summary}\n"
       ".SH DESCRIPTION\n${text}\n.SH SEE ALSO\n.BR ggctl (1)\n")
endfunction()

write_from_ggctl(man/man1/ggctl.1 man)
write_from_ggctl(bash-completion/completions/ggctl completion bash)
write_from_ggctl(fish/vendor_completions.d/ggctl.fish completion fish)
# Debian's zsh reads vendor-completions under /usr, and site-functions only under /usr/local.
if(CMAKE_INSTALL_PREFIX STREQUAL "/usr" AND EXISTS /etc/debian_version)
  set(zsh vendor-completions)
else()
  set(zsh site-functions)
endif()
file(REMOVE_RECURSE "${help_dir}/zsh")
write_from_ggctl(zsh/${zsh}/_ggctl completion zsh)
write_daemon_page(gg-coordinator "schedule the training jobs of a GossipGraD cluster")
write_daemon_page(gg-worker "train the jobs of a GossipGraD cluster")
