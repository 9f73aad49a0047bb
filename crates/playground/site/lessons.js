// The guided lessons. Beside each text are the facts that it relies on; `LessonStep` in types.d.ts explains their form.

const ELECTION = { scenario: "lesson/election" };
const PARTITION = { scenario: "lesson/partition" };
const FIGURE_8_BUG = { scenario: "paper/figure-8", bug: "commits-older-term" };
const FIGURE_8 = { scenario: "paper/figure-8" };
const FIGURE_8_E = { scenario: "lesson/figure-8-e" };

/** @type {LessonStep[]} */
const ELECTION_STEPS = [
  {
    run: ELECTION,
    text: "Five followers start without a leader. n2's election timer expires first (○). It becomes a candidate in term 1, and asks the others for their votes.",
    from: "n2 election timeout", at: "n2 becomes candidate in term 1", to: "n2 <- n4 AppendEntries reply",
    after: ["n2 -> n1 RequestVote term 1", "n2 -> n5 RequestVote term 1"],
    nodes: "follower 0 [] | candidate 1 [] | follower 0 [] | follower 0 [] | follower 0 []",
  },
  {
    run: ELECTION,
    text: "Each node has one vote per term, and n1 has not used its own. It moves to term 1, persists its vote for n2, and only then replies.",
    from: "n2 election timeout", at: "n1 -> n2 RequestVote reply term 1, granted", to: "n2 <- n4 AppendEntries reply",
    after: ["n1 fsync"],
    nodes: "follower 1 [] | candidate 1 [] | follower 0 [] | follower 0 [] | follower 0 []",
  },
  {
    run: ELECTION,
    text: "With votes from n3, n1 and itself, n2 has three of five: a majority. It becomes leader, appends a no-op entry to its log, and sends it to the others.",
    from: "n2 election timeout", at: "n2 <- n1 RequestVote reply term 1, granted", to: "n2 <- n4 AppendEntries reply",
    after: ["n2 <- n3 RequestVote reply term 1, granted", "n2 -> n5 AppendEntries term 1, 1 entry"],
    nodes: "follower 1 [] | leader 1 [1] | follower 1 [] | follower 1 [] | follower 1 []",
  },
  {
    run: ELECTION,
    text: "A majority stores the entry, so it is committed (◆). The leader's heartbeats spread that news, and reset the followers' election timers. The diagram usually hides heartbeats.",
    from: "n2 commitIndex 0 -> 1", at: "n4 commitIndex 0 -> 1", to: "n2 crashes", showsHeartbeats: true,
    after: ["n4 <- n2 AppendEntries term 1, heartbeat"],
    nodes: "follower 1 [1*] | leader 1 [1*] | follower 1 [1*] | follower 1 [1*] | follower 1 [1*]",
  },
  {
    run: ELECTION,
    text: "n2 crashes, and its heartbeats stop. Election timeouts are random, so one node usually times out well before the rest. Here it is n4, which starts term 2.",
    from: "n2 crashes", at: "n4 becomes candidate in term 2", to: "n4 commitIndex 1 -> 2",
    after: ["n4 election timeout"], never: ["n1 election timeout", "n3 election timeout", "n5 election timeout"],
    nodes: "follower 1 [1*] | down | follower 1 [1*] | candidate 2 [1*] | follower 1 [1*]",
  },
  {
    run: ELECTION,
    text: "The votes of n1 and n3 arrive first and elect n4.",
    exercise: "Your turn: click two of the “vote” arrows and drop them. Can n4 still win term 2?",
    from: "n2 crashes", at: "n4 becomes leader of term 2", to: "n4 commitIndex 1 -> 2",
    after: ["n4 <- n1 RequestVote reply term 2, granted", "n4 <- n3 RequestVote reply term 2, granted"],
    nodes: "follower 2 [1*] | down | follower 2 [1*] | leader 2 [1* 2] | follower 2 [1*]",
  },
];

/** @type {LessonStep[]} */
const PARTITION_STEPS = [
  {
    run: PARTITION,
    text: "n1 is the leader of term 1 when the network splits. n1 and n2 are on one side. The majority, n3, n4 and n5, is on the other.",
    from: "n3 commitIndex 0 -> 1", at: "partitioned into n1 n2 | n3 n4 n5", to: "n1 <- n2 AppendEntries reply term 1, matchIndex 2", showsHeartbeats: true,
    nodes: "leader 1 [1*] | follower 1 [1*] | follower 1 [1*] | follower 1 [1*] | follower 1 [1*]",
  },
  {
    run: PARTITION,
    text: "A client sends n1 a write. The entry reaches n2, but the partition blocks the other messages (×). Two copies are not a majority, so n1 cannot commit it.",
    from: "partitioned into", at: "n1 <- n2 AppendEntries reply term 1, matchIndex 2", to: "n3 election timeout", showsHeartbeats: true,
    after: ["n1 receives request c1#1", "n1 -> n3 AppendEntries term 1, 1 entry after index 1 (lost: link down)"], never: ["n1 commitIndex 1 -> 2"],
    nodes: "leader 1 [1* 1] | follower 1 [1* 1] | follower 1 [1*] | follower 1 [1*] | follower 1 [1*]",
  },
  {
    run: PARTITION,
    text: "n3 hears no heartbeats, times out, and wins term 2 with votes from n4 and n5. There are now two leaders. That is safe, because their terms differ and only n3 can reach a majority.",
    from: "n3 election timeout", at: "n3 becomes leader of term 2", to: "n3 commitIndex 1 -> 2",
    after: ["n3 <- n4 RequestVote reply term 2, granted", "n3 <- n5 RequestVote reply term 2, granted"],
    nodes: "leader 1 [1* 1] | follower 1 [1* 1] | leader 2 [1* 2] | follower 2 [1*] | follower 2 [1*]",
  },
  {
    run: PARTITION,
    text: "A second client writes to n3. Three nodes store the entry, so n3 commits it (◆) and replies. The first client is still waiting.",
    from: "n3 commitIndex 1 -> 2", at: "n3 replies to c2#1 (index 3)", to: "network heals", never: ["replies to c1#1"],
    nodes: "leader 1 [1* 1] | follower 1 [1* 1] | leader 2 [1* 2* 2*] | follower 2 [1* 2* 2] | follower 2 [1* 2* 2]",
  },
  {
    run: PARTITION,
    text: "The network heals. n1 receives a heartbeat from n3, sees the higher term, and steps down.",
    from: "network heals", at: "n1 becomes follower in term 2", to: "n2 truncates its old log", showsHeartbeats: true,
    after: ["n1 <- n3 AppendEntries term 2, heartbeat"],
    nodes: "follower 2 [1* 1] | follower 1 [1* 1] | leader 2 [1* 2* 2*] | follower 2 [1* 2* 2*] | follower 2 [1* 2* 2]",
  },
  {
    run: PARTITION,
    text: "n1 and n2 replace their uncommitted entry (✂) with n3's entries, and all five logs agree. The first write is gone, but its client was never told that it had succeeded.",
    from: "network heals", at: "n2 truncates its old log", to: "n3 <- n2 AppendEntries reply term 2, matchIndex 3", showsHeartbeats: true,
    after: ["n1 truncates its old log"], never: ["replies to c1#1"],
    nodes: "follower 2 [1* 2* 2*] | follower 2 [1* 2* 2*] | leader 2 [1* 2* 2*] | follower 2 [1* 2* 2*] | follower 2 [1* 2* 2*]",
  },
];

/** @type {LessonStep[]} */
const FIGURE_8_STEPS = [
  {
    run: FIGURE_8_BUG,
    text: "Figure 8 of the Raft paper, with a planted bug: commits-older-term. Look at entry 2 in the logs. n1 and n2 have one from term 2, and n5 has one from term 3. Neither is committed.",
    from: "n1 starts in term 3", at: "n5 starts in term 3", to: "n1 becomes leader of term 4",
    nodes: "follower 3 [1 2] | follower 3 [1 2] | follower 3 [1] | follower 3 [1] | follower 3 [1 3]",
  },
  {
    run: FIGURE_8_BUG,
    text: "With n5 down, n1 wins term 4 and copies its old entry 2 to n3. Three of five nodes have it, so n1 commits it (◆). That is the bug: the entry is from an earlier term.",
    from: "n1 becomes leader of term 4", at: "n1 commitIndex 0 -> 2", to: "n1 crashes",
    nodes: "leader 4 [1* 2* 4] | follower 4 [1 2 4] | follower 4 [1 2] | follower 4 [1] | down",
  },
  {
    run: FIGURE_8_BUG,
    text: "n1 crashes and n5 restarts. n5's last entry, from term 3, is newer than those of n3 and n4, so they vote for it. It becomes leader without the committed entry.",
    from: "n5 becomes candidate in term 5", at: "n5 becomes leader of term 5", to: "n3 truncates its old log",
    after: ["n5 <- n3 RequestVote reply term 5, granted", "n5 <- n4 RequestVote reply term 5, granted"],
    nodes: "down | follower 5 [1 2 4] | follower 5 [1 2] | follower 5 [1] | leader 5 [1 3 5]",
  },
  {
    run: FIGURE_8_BUG,
    text: "n5 overwrites entry 2 on n2 and n3 (✂) with its own. An entry that n1 had committed and applied is lost.",
    from: "n5 becomes leader of term 5", at: "n3 truncates its old log", to: "n5 <- n4 AppendEntries reply term 5, matchIndex 2",
    after: ["n1 commitIndex 0 -> 2", "n1 applies entry 2", "n2 truncates its old log"],
    nodes: "down | follower 5 [1 3] | follower 5 [1 3] | follower 5 [1] | leader 5 [1 3 5]",
  },
  {
    run: FIGURE_8,
    text: "Now the same faults without the bug. Entry 2 is on three nodes again, but n1 does not commit it: a leader counts copies only of entries from its own term (§5.4.2).",
    from: "n1 becomes leader of term 4", at: "n1 <- n3 AppendEntries reply term 4, matchIndex 2", to: "n1 crashes",
    nodes: "leader 4 [1 2 4] | follower 4 [1 2 4] | follower 4 [1 2] | follower 4 [1] | down",
  },
  {
    run: FIGURE_8,
    text: "n5 still wins and overwrites entry 2. This time no node had committed or applied it, so no promise is broken.",
    from: "n5 becomes leader of term 5", at: "n3 truncates its old log", to: "n5 <- n4 AppendEntries reply term 5, matchIndex 2",
    after: ["n2 truncates its old log"], notYet: ["commitIndex", "applies entry"],
    nodes: "down | follower 5 [1 3] | follower 5 [1 3] | follower 5 [1] | leader 5 [1 3 5]",
  },
  {
    run: FIGURE_8_E,
    text: "Had n1's term 4 entry reached n3 too, n1 would have committed both entries. Then n2 and n3 have newer logs than n5 and refuse to vote for it, so entry 2 is safe.",
    from: "n1 commitIndex 0 -> 3", at: "n5 <- n4 RequestVote reply term 5, granted", to: "n5 <- n4 RequestVote reply term 5, granted",
    after: ["n5 <- n2 RequestVote reply term 5, rejected", "n5 <- n3 RequestVote reply term 5, rejected"], never: ["n5 becomes leader", "n2 truncates", "n3 truncates"],
    nodes: "down | follower 5 [1 2 4] | follower 5 [1 2 4] | follower 5 [1] | candidate 5 [1 3]",
  },
];

export const LESSONS = [
  { title: "Election", steps: ELECTION_STEPS },
  { title: "Partition", steps: PARTITION_STEPS },
  { title: "Figure 8", steps: FIGURE_8_STEPS },
];
