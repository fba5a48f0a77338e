/** How to name this program in a command that is printed for the user to run. */

/** Whether a script of quorate's own clone has started it, or its source is run. */
export function isInClone(): boolean {
  const { npm_package_name: owner, npm_command: command } = process.env
  return (owner === 'quorate' && command !== 'exec') || process.argv[1]?.endsWith('.ts') === true
}
