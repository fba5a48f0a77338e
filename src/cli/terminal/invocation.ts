/** How to name this program in a command that is printed for the user to run. */

/** Whether a script of quorate's own clone has started it, such as `npm start`. */
export function isInClone(): boolean {
  return process.env['npm_lifecycle_script']?.includes('scripts/build/launch.js') === true
}
