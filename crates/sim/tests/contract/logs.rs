//! The lines that nodes log.

use crate::{Probe, ProbeSystem, plan};
use std::cell::Cell;
use std::fmt;
use std::ops::ControlFlow;
use std::rc::Rc;
use whitewater_sim::effects::Effects;
use whitewater_sim::replica::Event;
use whitewater_sim::run::{Runner, Settings, Simulation};
use whitewater_sim::scene::{ClusterState, RunObserver};
use whitewater_sim::trace::{Keep, NodeLog};

thread_local! {
    static FORMAT_COUNT: Cell<u32> = const { Cell::new(0) };
}

/// Prints how often it has been formatted.
struct FormatCounter;

impl fmt::Display for FormatCounter {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        FORMAT_COUNT.set(FORMAT_COUNT.get() + 1);
        write!(f, "line {}", FORMAT_COUNT.get())
    }
}

/// Logs a line after a blocking sync in every step, and panics in step 2.
#[inline(never)]
fn logs_then_panics(probe: &mut Probe, _: Option<Event<'_, u64>>, effects: &mut Effects<'_, Probe>) {
    probe.append(effects);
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
fn log_lines_survive_a_panic_and_are_formatted_lazily() {
    let (mut runner, log) = (Simulation::<ProbeSystem>::new(), Rc::default());
    let settings = Settings { keep: Keep::All, ..Settings::default() };
    let observed = runner
        .watched(plan(logs_then_panics, &[]), &settings, Box::new(LogCollector(Rc::clone(&log))))
        .unwrap();
    let lines: Vec<_> = log.take().lines().map(|line| format!("{} {}", line.at.node, line.text)).collect();
    assert_eq!(lines, ["n1 line 1", "n2 line 2"]);
    let unobserved = runner.run(plan(logs_then_panics, &[]), &settings).unwrap();
    assert_eq!(
        (unobserved.digest, unobserved.trace, FORMAT_COUNT.get()),
        (observed.digest, observed.trace, 2)
    );
}
