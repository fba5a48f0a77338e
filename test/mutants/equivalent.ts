/** Drawn mutants that change no result, by name, and why. */
export const EQUIVALENT: Readonly<Record<string, string>> = {
  d8ecb96c: 'only slower: the route is worked out for each call, and is the same within a turn',
  '07367c4c': 'only slower: an operation takes the read over with both answers, and finds the key absent',
  '08652eff': 'an empty list is replaced by another',
  '00c49f68': 'an acceptor that has accepted this ballot keeps its record, whatever state the request has',
  '01133fe8': 'only slower: the replica is asked for its rules with each request, and gives the same answer',
  '01b6fa54': 'only slower: the call joins those that wait, which are sent to the same leader in the same step',
  '02460584': 'a listener that begins without positions never begins with a gap',
  '025dd58d':
    'the earlier record is used for its digest alone, and a register that has accepted nothing has that of a missing one',
  '03d36a38': 'equal versions are decided by the comparison before it',
  '05c95598': 'an observer is not among the seats, so the second half of the condition is false for it',
  '0740a12e': 'a mark at the end of the frame has no value behind it, so `endOfValue` refuses it in the next line',
  '09991b18': 'a state that ends with this count has no mark, and is refused two lines below',
  '09d83281':
    'only larger: the states of a leader name it as their proposer, which no call of such a keyspace looks up',
  '0a0704aa': 'a call that does not wait is not among those that wait, so deleting it there changes nothing',
  '0b751f2b': 'a round is dropped with its queue and gets no more turns, so one that ends is always that of its queue',
  '0d6a9b38': 'only more memory: the address of a link is not used again, so what is kept of it is never looked at',
}
