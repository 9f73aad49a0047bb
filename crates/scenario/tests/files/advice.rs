//! Tests that one mistake gives one short error, which shows the fix.

use crate::shorthands::parse;

#[test]
fn one_mistake_gives_one_error_with_the_fix() {
    let action = |text: &str| format!("timeline: [{{ at: '1s', do: {text} }}]");
    let actions = [
        ("{ elect: { node: 'n1' } }", r#"{ "timeout": { "node""#),
        ("['heal', { write: { key: 'x' } }]", r#"{ "request": { "node""#),
        ("{ partition: { from: 'followers', to: 'leader', one_way: true } }", r#""one_way": "in""#),
        ("{ add: { node: 'n4' } }", r#""nodes": 4, "members": 3"#),
        ("{ crash: { region: 'leader' } }", r#""node": "leader.region""#),
        ("{ crash: { node: 'leader.region' } }", r#""regions": {"#),
        ("{ crash: { target: 'n1' } }", "`node`?"),
        ("{ crash: { node: 'n1', for: '1s' } }", "beside `do`"),
        ("{ crash: { node: 'n1' }, for: '1s' }", "beside `do`"),
        ("{ crash: { node: 'old_leader' } }", r#""as": "old_leader""#),
        ("{ crash: 'leader' }", r#"{ "crash": { "node": "leader" } }"#),
        ("{ drop: { type: 'append_entries' } }", "`kind`?"),
        ("{ drop: { kind: 'client_response' } }", "`client_reply`?"),
        ("{ drop: { kind: 'append_entries_response' } }", "`append_entries_reply`?"),
        ("{ drop: { kind: 'pre_vote_resp' } }", "`PreVoteReply`?"),
        ("{ drop: { kind: 'timeout-now' } }", "`TimeoutNow`?"),
        ("'ring', as: 'a'", r#""as": { "a": "leader" }"#),
        ("['ring', 'ring'], for: 5", r#""5ms""#),
    ];
    let fields = [
        ("system: { pre_vote: true, check_quorum: true }", r#"{ "whitewater": { "pre_vote": true } }"#),
        ("pre_vote: true, system: { whitewater: { pre_vote: false } }", "set twice"),
        ("loss: 0.1, loss: 0.2", "set twice"),
        ("timeline: [{ when: { sent: {} }, do: { crash: { node: 'Sender' } } }]", "`sender`?"),
        ("timeline: [{ when: { sent: {} }, do: { crash: { node: 'reciever' } } }]", "`receiver`?"),
        ("snapshot_threshold: 50", r#""snapshot_every": 50"#),
        ("initial: { n1: { term: 1 } }", r#""start": [{ "node""#),
        ("regions: { east: ['n1', 'n2'], west: ['n3'] }", r#""rtt": {"#),
        ("network: { heartbeat: '5ms' }", "top level"),
        ("reads: 0.5", r#""clients": [{ "reads": 0.5"#),
        ("reads: 'lease'", r#""lease_reads": true"#),
        ("disk: { fsync: false }", r#""bug": "forgets-log""#),
        ("\n```json\n", "Markdown"),
        ("election_timeout: 1000", "needs a unit"),
        ("expect: [{ eventually: 'leader elected', within: '2s' }]", "within 2s of"),
        ("expect: [{ leader_changes: 0 }]", r#""what": "leader_changes", "percent": 100, "at_most": 1 "#),
        ("expect: [{ max_outage: '1s' }]", r#""what": "longest_outage""#),
        ("expect: [{ sometimes: 'snapshot installed' }]", "`snapshot_installed`?"),
        ("expect: [{ sometimes: 'n3.log_length > 1' }]", "`last`?"),
        ("preset: “etcd”", "curly quote"),
        ("heartbeat: 50ms", r#"write "50ms""#),
    ];
    for (text, fix) in actions
        .map(|(text, fix)| (action(text), fix))
        .into_iter()
        .chain(fields.map(|(text, fix)| (text.to_owned(), fix)))
    {
        let errors = Vec::from_iter(
            parse(&text, &[])
                .unwrap_err()
                .into_iter()
                .map(|error| format!("{} {}", error.message, error.help.unwrap_or_default())),
        );
        assert!(
            matches!(&errors[..], [error] if error.contains(fix) && error.len() < 200),
            "{text}: {errors:#?}"
        );
    }
}

#[test]
fn relatives_of_consul_are_told_how_far_its_preset_applies() {
    for (product, setting) in [("vault", "performance_multiplier"), ("Nomad", "raft_multiplier")] {
        let errors = parse(&format!("preset: '{product}'"), &[]).unwrap_err();
        assert!(errors[0].help.as_ref().is_some_and(|help| help.contains(setting)), "{errors:?}");
    }
}

#[test]
fn common_kinds_of_messages_may_be_written_in_snake_case() {
    let drop =
        |kind: &str| parse(&format!("timeline: [{{ at: '1s', do: {{ drop: {{ kind: '{kind}' }} }} }}]"), &[]);
    for (snake_case, name) in
        [("timeout_now", "TimeoutNow"), ("pre_vote_reply", "PreVoteReply"), ("read_index", "ReadIndex")]
    {
        assert_eq!(drop(snake_case).unwrap().plan(1).timeline, drop(name).unwrap().plan(1).timeline);
        assert!(drop("gossip").unwrap_err()[0].help.as_ref().is_some_and(|help| help.contains(name)));
    }
}
