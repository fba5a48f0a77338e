/** Runs the command of an npm script, with the parser, help and exit codes of `quorate`. */
import { helpOf, Input, type Command } from '../../src/cli/terminal/command.ts'
import { failureOf } from '../../src/cli/terminal/failure.ts'
import { Output } from '../../src/cli/terminal/output.ts'

export async function runScript(command: Command): Promise<void> {
  const args = process.argv.slice(2)
  const output = new Output({ json: args.includes('--json'), stdout: process.stdout, stderr: process.stderr })
  try {
    const input = new Input(command, args)
    if (input.flag('help')) output.print({ help: helpOf(command) }, helpOf(command))
    else await command.run(input, output)
  } catch (error) {
    const { line, exitCode } = failureOf(error, { onTerminal: process.stderr.isTTY, takesOperation: false })
    output.fail(line)
    process.exitCode = exitCode
  }
}
