/**
 * The commands of `quorate`, grouped and ordered as `--help` lists them.
 */
import type { Command } from './terminal/command.ts'

/** Only the command that runs is loaded, since loading is most of what a short command takes. */
type Loader = () => Promise<Command>

const GROUPS: Readonly<Record<string, Readonly<Record<string, Loader>>>> = {
  Everyday: {
    start: async () => (await import('./start/start.ts')).startCommand,
    serve: async () => (await import('./operate/serve.ts')).serveCommand,
    get: async () => (await import('./keys/key-commands.ts')).getCommand,
    set: async () => (await import('./keys/key-commands.ts')).setCommand,
    delete: async () => (await import('./keys/key-commands.ts')).deleteCommand,
    scan: async () => (await import('./keys/key-commands.ts')).scanCommand,
    watch: async () => (await import('./keys/watch.ts')).watchCommand,
    status: async () => (await import('./operate/status.ts')).statusCommand,
  },
  Advanced: {
    put: async () => (await import('./keys/key-commands.ts')).putCommand,
    add: async () => (await import('./keys/typed-commands.ts')).addCommand,
    remove: async () => (await import('./keys/typed-commands.ts')).removeCommand,
    inspect: async () => (await import('./keys/inspect.ts')).inspectCommand,
    import: async () => (await import('./transfer/import.ts')).importCommand,
    export: async () => (await import('./transfer/export.ts')).exportCommand,
    quorums: async () => (await import('./tools/quorums.ts')).quorumsCommand,
    predict: async () => (await import('./tools/predict.ts')).predictCommand,
    bench: async () => (await import('./tools/bench.ts')).benchCommand,
    sim: async () => (await import('./tools/sim.ts')).simCommand,
    check: async () => (await import('./tools/check.ts')).checkCommand,
  },
  Operating: {
    members: async () => (await import('./operate/members.ts')).membersCommand,
    keyspaces: async () => (await import('./keys/keyspaces.ts')).keyspacesCommand,
    advise: async () => (await import('./keys/advise.ts')).adviseCommand,
    alter: async () => (await import('./keys/alter.ts')).alterCommand,
    drop: async () => (await import('./keys/drop.ts')).dropCommand,
    backup: async () => (await import('./transfer/backup.ts')).backupCommand,
    restore: async () => (await import('./transfer/restore.ts')).restoreCommand,
    repair: async () => (await import('./operate/repair.ts')).repairCommand,
    recover: async () => (await import('./operate/recover.ts')).recoverCommand,
  },
}

export const COMMANDS: ReadonlyMap<string, Loader> = new Map(
  Object.values(GROUPS).flatMap((group) => Object.entries(group)),
)

/** One line for each command, below the title of its group. */
export async function commandList(): Promise<string> {
  const groups = Object.entries(GROUPS).map(async ([title, group]) => {
    const commands = await Promise.all(Object.values(group).map((load) => load()))
    const rows = commands.map(({ name, positionals, summary }) => {
      return `  ${[name, ...positionals].join(' ').padEnd(26)} ${summary}`
    })
    return [`${title}:`, ...rows].join('\n')
  })
  return (await Promise.all(groups)).join('\n\n')
}
