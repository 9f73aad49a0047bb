//! Tests of the debug log lines that nodes emit with `Effects::log` (not the Raft log).

use crate::{ScriptedNode, ScriptedSystem, script_plan};
use std::cell::Cell;
use std::fmt;
use std::ops::ControlFlow;
use std::rc::Rc;
use whitewater_sim::effects::Effects;
use whitewater_sim::replica::Event;
use whitewater_sim::run::{Runner, Settings, Simulation};
use whitewater_sim::scene::{ClusterState, RunObserver};
use whitewater_sim::trace::{NodeLog, TraceRetention};

thread_local! {
    static FORMAT_CALL_COUNT: Cell<u32> = const { Cell::new(0) };
}

/// A value whose `Display` implementation counts its own calls and prints the count.
struct FormatCounter;

impl fmt::Display for FormatCounter {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        FORMAT_CALL_COUNT.set(FORMAT_CALL_COUNT.get() + 1);
        write!(f, "line {}", FORMAT_CALL_COUNT.get())
    }
}

/// Emits a debug log line after a blocking sync in every simulation step, and panics in step 2.
#[inline(never)]
fn logs_then_panics(
    node: &mut ScriptedNode,
    _: Option<Event<'_, u64>>,
    effects: &mut Effects<'_, ScriptedNode>,
) {
    node.append_entry(effects);
    effects.sync();
    effects.log(FormatCounter);
    assert_ne!(effects.step(), 2);
}

struct LogCollector(Rc<Cell<NodeLog>>);

impl RunObserver for LogCollector {
    fn sees(&mut self, _: &dyn ClusterState) -> ControlFlow<()> {
        ControlFlow::Continue(())
    }

    fn wants_log(&self) -> bool {
        true
    }

    fn ends(&mut self, cluster: &dyn ClusterState) {
        self.0.set(cluster.log().cloned().unwrap_or_default());
    }
}

#[test]
fn debug_log_lines_are_formatted_only_when_an_observer_collects_them() {
    let (mut runner, collected_log) = (Simulation::<ScriptedSystem>::new(), Rc::default());
    let settings = Settings { keep: TraceRetention::All, ..Settings::default() };
    let run_with_collector = runner
        .watched(
            script_plan(logs_then_panics, &[]),
            &settings,
            Box::new(LogCollector(Rc::clone(&collected_log))),
        )
        .unwrap();
    let log_lines: Vec<_> =
        collected_log.take().lines().map(|line| format!("{} {}", line.at.node, line.text)).collect();
    assert_eq!(log_lines, ["n1 line 1", "n2 line 2"]);
    let run_without_collector = runner.run(script_plan(logs_then_panics, &[]), &settings).unwrap();
    assert_eq!(
        (run_without_collector.digest, run_without_collector.trace, FORMAT_CALL_COUNT.get()),
        (run_with_collector.digest, run_with_collector.trace, 2)
    );
}
