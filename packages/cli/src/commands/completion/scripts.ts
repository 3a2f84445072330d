/** Shell completion scripts. All of them call `witan __complete`. */

/** Supported shells. */
export const SHELLS = ['bash', 'zsh', 'fish', 'powershell'] as const;

/** A supported shell. */
export type Shell = (typeof SHELLS)[number];

/** Each script falls back to file completion if `witan` has no candidates. */
export const SCRIPTS: Readonly<Record<Shell, string>> = {
  bash: `# witan: source <(witan completion bash)
_witan() {
  local IFS=$'\\n' words=("\${COMP_WORDS[@]:1:COMP_CWORD}")
  COMPREPLY=($(witan __complete words -- "\${words[@]}" 2>/dev/null))
}
complete -o default -F _witan witan
`,
  zsh: `#compdef witan
# witan: source <(witan completion zsh)
_witan() {
  local -a found
  found=("\${(@f)$(witan __complete described -- "\${(@)words[2,CURRENT]}" 2>/dev/null)}")
  if [[ -n "\${found[1]}" ]]; then _describe witan found; else _files; fi
}
if [[ "\${funcstack[1]}" == _witan ]]; then
  # This is the file _witan in a directory of fpath, and the first completion has loaded it.
  _witan "$@"
else
  (( \${+functions[compdef]} )) || { autoload -Uz compinit && compinit -i }
  compdef _witan witan
fi
`,
  fish: `# witan: witan completion fish | source
function __witan
  set -l words (commandline -opc) (commandline -ct)
  set -l found (witan __complete tabbed -- $words[2..-1] 2>/dev/null)
  if test (count $found) -gt 0
    printf '%s\\n' $found
  else
    __fish_complete_path (commandline -ct)
  end
end
complete -c witan -f -a '(__witan)'
`,
  powershell: `# witan: witan completion powershell | Out-String | Invoke-Expression
Register-ArgumentCompleter -Native -CommandName witan -ScriptBlock {
  param($typed, $ast, $cursor)
  $words = @($ast.CommandElements | Select-Object -Skip 1 |
    Where-Object { $_.Extent.StartOffset -lt $cursor } |
    ForEach-Object { if ($_.Value -is [string]) { $_.Value } else { "$_" } })
  if ($typed -eq '') { $words += '""' }
  witan __complete tabbed -- @words 2>$null | ForEach-Object {
    $word, $about = $_ -split "\`t", 2
    if (-not $about) { $about = $word }
    [System.Management.Automation.CompletionResult]::new($word, $word, 'ParameterValue', $about)
  }
}
`,
};
