/** Ballots that ignore the clock and count from 1, like those of 0.2.0. */
import { BallotSource } from '../../../../src/core/model/paxos/ballot-source.ts'

export class CountedBallots extends BallotSource {
  override setClock(): void {}
}
