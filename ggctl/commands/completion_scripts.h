// SPDX-License-Identifier: Apache-2.0
//
// The scripts that `ggctl completion SHELL` prints. They know no verbs and no options: they ask `ggctl __complete` (completion.h).
// Thread-safety: constants.
#ifndef GOSSIPGRAD_GGCTL_COMMANDS_COMPLETION_SCRIPTS_H_
#define GOSSIPGRAD_GGCTL_COMMANDS_COMPLETION_SCRIPTS_H_

namespace gg {

inline constexpr char kBashCompletion[] = R"script(# Completion of ggctl for bash:
#   source <(ggctl completion bash)                                              this shell
#   ggctl completion bash > ~/.local/share/bash-completion/completions/ggctl     every new one
_ggctl() {
  local line=${COMP_LINE:0:COMP_POINT} directive current kept one
  local -a words answer
  # Not COMP_WORDS: the shell splits them at = and :.
  read -ra words <<< "$line"
  [[ $line == *[[:space:]] ]] && words+=("")
  mapfile -t answer < <("${words[0]/#\~/$HOME}" __complete "${words[@]:1}" 2> /dev/null)
  [[ ${#answer[@]} -gt 0 ]] || return
  directive=${answer[-1]#:}
  unset 'answer[-1]'
  # The shell replaces only what stands behind the last character that it splits at.
  current=${words[-1]}
  kept=${current%"${current##*[$COMP_WORDBREAKS]}"}
  COMPREPLY=()
  for one in "${answer[@]}"; do
    one=${one%%$'\t'*}
    COMPREPLY+=("${one#"$kept"}")
  done
  if ((directive & 2)); then compopt -o nospace; fi
  if ! ((directive & 4)); then compopt -o default; fi
}
complete -F _ggctl ggctl kubectl-gg
)script";

inline constexpr char kZshCompletion[] = R"script(#compdef ggctl kubectl-gg
# Completion of ggctl for zsh:
#   source <(ggctl completion zsh)                            this shell
#   ggctl completion zsh > "${fpath[1]}/_ggctl"               every new one
_ggctl() {
  local -a answer described ending
  local one directive
  answer=("${(@f)$(${(Q)words[1]/#\~/$HOME} __complete "${(@Q)words[2,CURRENT]}" 2> /dev/null)}")
  directive=${answer[-1]#:}
  for one in "${(@)answer[1,-2]}"; do
    # A colon parts the word from its help.
    described+=("${${one%%$'\t'*}//:/\\:}${${(M)one%%$'\t'*}:+:${one#*$'\t'}}")
  done
  ((directive & 2)) && ending=(-S '')
  (($#described)) && _describe ggctl described "${ending[@]}"
  ((directive & 4)) || _files
}
if [[ $funcstack[1] == _ggctl ]]; then
  _ggctl "$@"
else
  compdef _ggctl ggctl kubectl-gg
fi
)script";

inline constexpr char kFishCompletion[] = R"script(# Completion of ggctl for fish:
#   ggctl completion fish | source                                     this shell
#   ggctl completion fish > ~/.config/fish/completions/ggctl.fish      every new one
function __ggctl_complete
    set -l words (commandline -opc)
    set -l current (commandline -ct)
    set -l program $words[1]
    set -e words[1]
    set -l answer ($program __complete $words "$current" 2>/dev/null)
    test (count $answer) -gt 0; or return
    set -l directive (string sub -s 2 -- $answer[-1])
    set -e answer[-1]
    test (count $answer) -gt 0; and printf '%s\n' $answer
    test (math "floor($directive / 4) % 2") -eq 0; and __fish_complete_path $current
end
complete -c ggctl -f -a '(__ggctl_complete)'
complete -c kubectl-gg -f -a '(__ggctl_complete)'
)script";

}  // namespace gg

#endif  // GOSSIPGRAD_GGCTL_COMMANDS_COMPLETION_SCRIPTS_H_
