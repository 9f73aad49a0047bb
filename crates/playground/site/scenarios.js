// The scenarios that only the playground has. The simulator supplies the built-in ones.

/** A run without faults, to experiment on. */
const PLAIN = `{
  "version": 1,
  "name": "playground",
  "about": "Five nodes elect a leader, which replicates a write.",
  "nodes": 5,
  "run_for": "3s",
  "settle": false,
  "timeline": [
    { "at": "500ms", "do": { "request": { "node": "leader" } } }
  ]
}
`;

/** The crash names its node. One of “the leader” would wait for the successor of a leader that the visitor has crashed. */
const ELECTION = `{
  "version": 1,
  "name": "election",
  "about": "Five nodes elect a leader. It crashes, and they elect another.",
  "nodes": 5,
  "seed": 8,
  "run_for": "2s",
  "settle": false,
  "network": { "latency": { "uniform": ["4ms", "6ms"] } },
  "disk": { "sync": "100us" },
  "timeline": [
    { "when": "leader elected", "after": "130ms", "do": { "crash": { "node": "n2" } } }
  ]
}
`;

const PARTITION = `{
  "version": 1,
  "name": "partition",
  "about": "A partition leaves the leader in the minority. Only the majority can commit.",
  "nodes": 5,
  "seed": 5,
  "run_for": "2s",
  "settle": false,
  "network": { "latency": { "uniform": ["4ms", "6ms"] } },
  "disk": { "sync": "100us" },
  "timeline": [
    { "at": "10ms", "do": { "timeout": { "node": "n1" } } },
    { "at": "100ms", "do": { "partition": { "groups": [["n1", "n2"], ["n3", "n4", "n5"]] } } },
    { "at": "105ms", "do": { "request": { "node": "n1" } } },
    { "when": "count(leaders) > 1", "after": "15ms", "do": { "request": { "node": "leader" } } },
    { "when": "leader.commit >= 3", "after": "15ms", "do": "heal" }
  ]
}
`;

const FIGURE_8_E = `{
  "version": 1,
  "name": "figure-8-e",
  "about": "Figure 8 (e) of the Raft paper: n1 replicates an entry of its own term to a majority before it crashes, so n5 cannot win.",
  "nodes": 5,
  "seed": 8,
  "run_for": "1500ms",
  "settle": false,
  "system": { "whitewater": { "entries_per_append": 1 } },
  "network": { "latency": "1ms" },
  "disk": { "sync": "500us" },
  "start": [
    { "node": ["n1", "n2"], "term": 3, "log": [1, 2] },
    { "node": ["n3", "n4"], "term": 3, "log": [1] },
    { "node": "n5", "term": 3, "log": [1, 3] }
  ],
  "timeline": [
    { "at": "1ms", "do": { "crash": { "node": "n5" } } },
    { "at": "2ms", "do": { "drop": { "kind": "append_entries", "from": "n1", "to": "n4" } }, "for": "60ms" },
    { "at": "3ms", "do": { "timeout": { "node": "n1" } } },
    { "at": "30ms", "do": { "crash": { "node": "n1" } } },
    { "at": "40ms", "do": { "restart": { "node": "n5" } } },
    { "at": "45ms", "do": { "timeout": { "node": "n5" } } },
    { "at": "55ms", "do": { "timeout": { "node": "n5" } } }
  ]
}
`;

export const PLAYGROUND_SCENARIOS = [
  { name: "playground", text: PLAIN },
  { name: "lesson/election", text: ELECTION },
  { name: "lesson/partition", text: PARTITION },
  { name: "lesson/figure-8-e", text: FIGURE_8_E },
];
