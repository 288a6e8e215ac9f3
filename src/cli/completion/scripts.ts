/**
 * The scripts that connect each shell to `loggerhead completion SHELL --suggest`. They know no command, so
 * they stay correct after an upgrade.
 *
 * A script passes the line up to the cursor in COMP_LINE. It gets one suggestion in each line, with a tab
 * before the description. If the exit code is not 0, the shell completes file names instead.
 *
 * Anybody who can join a group chooses its name, so no script evaluates a suggestion, and each one is quoted.
 */

export const scripts = {
  bash: `# bash completion for loggerhead
_loggerhead() {
  local found line
  COMPREPLY=()
  if ! found=$(COMP_LINE=\${COMP_LINE:0:COMP_POINT} loggerhead completion bash --suggest 2>/dev/null); then
    compopt -o default 2>/dev/null
  elif [[ -n $found ]]; then
    while IFS= read -r line; do COMPREPLY+=("\${line%%$'\\t'*}"); done <<< "$found"
  fi
  return 0
}
# The bash of macOS has no compopt, so it offers file names whenever there is no suggestion.
if type compopt > /dev/null 2>&1; then
  complete -F _loggerhead loggerhead
else
  complete -o default -F _loggerhead loggerhead
fi
`,
  zsh: `#compdef loggerhead
_loggerhead() {
  local found line
  local -a choices
  if ! found=$(COMP_LINE="\${words[1,CURRENT-1]} $QIPREFIX$PREFIX" loggerhead completion zsh --suggest 2>/dev/null); then
    compset -P '(@|--*=)'
    _files
    return
  fi
  for line in \${(f)found}; do
    line=\${\${line//\\\\/\\\\\\\\}//:/\\\\:}
    choices+=("\${line/$'\\t'/:}")
  done
  _describe loggerhead choices
}
if [ "$funcstack[1]" = _loggerhead ]; then _loggerhead "$@"; else compdef _loggerhead loggerhead; fi
`,
  fish: `# fish completion for loggerhead
function __loggerhead_suggest
  set -lx COMP_LINE (commandline -cp | string collect)
  loggerhead completion fish --suggest 2>/dev/null
  or __fish_complete_path (commandline -ct)
end
complete -c loggerhead -f -a '(__loggerhead_suggest)'
`,
  powershell: `# PowerShell completion for loggerhead
Register-ArgumentCompleter -Native -CommandName loggerhead -ScriptBlock {
  param($word, $command, $cursor)
  $length = $cursor - $command.Extent.StartOffset
  $exitCode = $global:LASTEXITCODE
  $env:COMP_LINE = $command.Extent.Text.PadRight($length).Substring(0, $length)
  try {
    $found = @(loggerhead completion powershell --suggest 2>$null)
    if ($LASTEXITCODE -ne 0) { return }
  } finally {
    $env:COMP_LINE = $null
    $global:LASTEXITCODE = $exitCode
  }
  # Without any result, PowerShell would offer file names. It refuses an empty one.
  if ($found.Count -eq 0) { return $word.PadRight(1) }
  foreach ($line in $found) {
    $name, $description = $line -split "\`t", 2
    $text = $name
    if ($name -notmatch '^[\\w.:=/-]+$') {
      $text = "'" + [Management.Automation.Language.CodeGeneration]::EscapeSingleQuotedStringContent($name) + "'"
    }
    if (-not $description) { $description = $name }
    [Management.Automation.CompletionResult]::new($text, $name, 'ParameterValue', $description)
  }
}
`,
} as const

export type Shell = keyof typeof scripts
