/** The processor time of the calling thread. That of the process includes V8's compiler and collector, which have their own threads. */
export function threadMs(): number {
  const { user, system } = process.threadCpuUsage()
  return (user + system) / 1_000
}
