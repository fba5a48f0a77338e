/**
 * A virtual world: machines with clocks and disks of their own, and a network between them, all decided by one seed.
 *
 * It lies below the product. Nodes, clients, the handshake, `ws` and the code of an application run as in production.
 * docs/internals/virtual-time.md says what is virtual and what stays real.
 */
import { invalid } from '../../core/base/errors.ts'
import { Random } from '../../core/base/random.ts'
import { shown } from '../../core/base/shape.ts'
import { VirtualClock } from './clock.ts'
import { VirtualDisk } from './disk.ts'
import { replaceGlobals } from './globals.ts'
import { VirtualNetwork } from './network.ts'
import { Ports } from './ports.ts'
import { VirtualProcess } from './process.ts'
import { Scheduler } from './scheduler.ts'

/** The machine on which the program of a world begins. */
const MAIN = 'main'

/** A machine runs one process at a time. After a crash the next one finds the same clock and disk. */
export class Machine {
  readonly name: string
  readonly clock: VirtualClock
  readonly disk: VirtualDisk
  #process: VirtualProcess

  constructor(name: string, { scheduler, random }: { readonly scheduler: Scheduler; readonly random: Random }) {
    this.name = name
    this.clock = new VirtualClock(scheduler)
    this.disk = new VirtualDisk(random.fork())
    this.#process = new VirtualProcess({ name, scheduler, random, clock: this.clock, disk: this.disk })
  }

  /** The current process. */
  get process(): VirtualProcess {
    return this.#process
  }

  /** Runs `work` on this machine. So does everything that it starts, such as a node. */
  run<Result>(work: () => Result): Result {
    return this.#process.run(work)
  }

  /**
   * Like SIGSTOP: no timer fires and no socket is read until `resume`. The clocks keep running, unless their rate is 0.
   */
  pause(): void {
    this.#process.pause()
  }

  resume(): void {
    this.#process.resume()
  }

  /** Kills the process: its sockets close, its calls never end, and the disk loses what was not flushed. */
  crash(): void {
    this.#process.kill()
    this.#process = new VirtualProcess(this.#process.hardware)
  }
}

export class VirtualWorld {
  readonly seed: number
  readonly network: VirtualNetwork
  readonly ports: Ports
  readonly scheduler: Scheduler
  readonly #random: Random
  readonly #machines = new Map<string, Machine>()

  constructor(seed: number, scheduler: Scheduler) {
    this.seed = seed
    this.scheduler = scheduler
    this.#random = new Random(seed)
    const isMachine = (name: string): boolean => this.#machines.has(name)
    this.network = new VirtualNetwork({ scheduler, random: this.#random.fork(), isMachine })
    this.ports = new Ports(this.network, scheduler)
  }

  /** True time since the world began, whatever the clocks of its machines show. */
  get elapsedMs(): number {
    return this.scheduler.nowUs / 1_000
  }

  /** The machine of this name, which is made when it is first asked for. By default the one on which the program began. */
  machine(name: string = MAIN): Machine {
    const machine =
      this.#machines.get(name) ?? new Machine(name, { scheduler: this.scheduler, random: this.#random.fork() })
    this.#machines.set(name, machine)
    return machine
  }

  /** A further machine with its own clocks, which the network treats as the given one. */
  beside({ name }: Machine): Machine {
    return new Machine(name, { scheduler: this.scheduler, random: this.#random.fork() })
  }
}

let isRunning = false

/**
 * Runs `program` in a new world, which ends with it. The same program and seed give the same bytes at the same times.
 * An error of the program gets the seed appended to its message.
 *
 * Rejects with `QUORATE_INVALID_OPTION` while another world runs in this thread.
 */
export async function runVirtual<Result>(
  { seed }: { readonly seed: number },
  program: (world: VirtualWorld) => Promise<Result>,
): Promise<Result> {
  if (!Number.isSafeInteger(seed)) throw invalid(`the seed is ${shown(seed)}: give a whole number`)
  return withWorlds((runWorld) =>
    runWorld(seed, async (world) => {
      try {
        return await program(world)
      } catch (error) {
        if (error instanceof Error) noteSeed(error, world)
        throw error
      }
    }),
  )
}

/** Runs a program in a new world, which ends with it. */
export type RunWorld = <Result>(seed: number, program: (world: VirtualWorld) => Promise<Result>) => Promise<Result>

/**
 * For many worlds, one after the other. The globals stay replaced between them, since V8 discards optimised code whenever they
 * change. Rejects as `runVirtual` does.
 */
export async function withWorlds<Result>(work: (runWorld: RunWorld) => Promise<Result>): Promise<Result> {
  if (isRunning) throw invalid('another virtual world runs in this thread: wait until it has ended')
  const realImmediate = setImmediate
  const restore = replaceGlobals()
  isRunning = true
  try {
    return await work(async (seed, program) => {
      const world = new VirtualWorld(seed, new Scheduler(realImmediate))
      try {
        return await world.machine().run(() => program(world))
      } finally {
        world.scheduler.stop()
        // Promises of this world that have yet to settle must not find the real timers.
        await new Promise((resolve) => realImmediate(resolve))
        world.scheduler.cleanUp()
      }
    })
  } finally {
    isRunning = false
    restore()
  }
}

/** Node.js prints the stack of an error, and test runners its message. */
function noteSeed(error: Error, { seed, elapsedMs }: VirtualWorld): void {
  const { message, stack } = error
  const noted = `${message}\nIn the virtual world of seed ${seed}, after ${Math.round(elapsedMs)} ms.`
  Reflect.defineProperty(error, 'message', { value: noted, configurable: true, writable: true })
  Reflect.set(
    error,
    'stack',
    stack?.replace(message, () => noted),
  )
}
