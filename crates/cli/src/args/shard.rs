//! Parses `--shard`, the share of a campaign that this machine runs. `auto` reads it from the
//! environment variables of the CI system or job scheduler.

use whitewater_campaign::shard::Shard;
use whitewater_report::format::format_number;

/// A CI system or job scheduler that numbers its parallel jobs.
struct Scheduler {
    name: &'static str,
    /// The environment variable with this job's index, and the index of the first job.
    index_var: (&'static str, u64),
    /// The environment variable with the number of jobs, if there is one.
    count_var: Option<&'static str>,
}

/// The supported schedulers, most specific first.
const SCHEDULERS: [Scheduler; 5] = [
    Scheduler {
        name: "Slurm",
        index_var: ("SLURM_ARRAY_TASK_ID", 1),
        count_var: Some("SLURM_ARRAY_TASK_COUNT"),
    },
    Scheduler { name: "Kubernetes", index_var: ("JOB_COMPLETION_INDEX", 0), count_var: None },
    Scheduler { name: "CircleCI", index_var: ("CIRCLE_NODE_INDEX", 0), count_var: Some("CIRCLE_NODE_TOTAL") },
    Scheduler {
        name: "Buildkite",
        index_var: ("BUILDKITE_PARALLEL_JOB", 0),
        count_var: Some("BUILDKITE_PARALLEL_JOB_COUNT"),
    },
    Scheduler { name: "GitLab", index_var: ("CI_NODE_INDEX", 1), count_var: Some("CI_NODE_TOTAL") },
];

/// Parses `M/N`, `auto`, or `auto/N` for a scheduler that does not export the job count.
pub(crate) fn parse_shard(text: &str) -> Result<Shard, String> {
    let shard = parse_shard_with_env(text, |name| std::env::var(name).ok())?;
    match shard.total() <= Shard::MAX_COUNT {
        true => Ok(shard),
        false => Err(format!("a campaign has at most {} shards", format_number(Shard::MAX_COUNT))),
    }
}

fn parse_shard_with_env(text: &str, env_var: impl Fn(&str) -> Option<String>) -> Result<Shard, String> {
    let total = match text.strip_prefix("auto") {
        Some("") => None,
        Some(rest) => {
            let total = rest.strip_prefix('/').and_then(|total| total.parse::<u64>().ok());
            Some(total.ok_or("expected M/N, auto, or auto/N with the number of shards")?)
        }
        None => {
            return text
                .parse()
                .map_err(|error: whitewater_campaign::shard::ParseShardError| error.to_string());
        }
    };
    let detected = SCHEDULERS.iter().find_map(|scheduler| Some((scheduler, env_var(scheduler.index_var.0)?)));
    let Some((Scheduler { name, index_var: (index_var, first), count_var }, index)) = detected else {
        let supported: Vec<&str> = SCHEDULERS.iter().map(|scheduler| scheduler.name).collect();
        return Err(format!("cannot detect the shard; pass M/N (`auto` supports {})", supported.join(", ")));
    };
    let error = |reason: String| format!("cannot detect the shard from {name}: {reason}");
    let parse_var =
        |name: &str, text: &str| text.parse::<u64>().map_err(|_| error(format!("{name} is `{text}`")));
    let total = match (total, count_var) {
        (Some(total), _) => total,
        (None, Some(count_var)) => {
            let text = env_var(count_var).ok_or_else(|| error(format!("{count_var} is not set")))?;
            parse_var(count_var, &text)?
        }
        (None, None) => return Err(error("the shard count is not available; write auto/N".to_owned())),
    };
    let index = parse_var(index_var, &index)?;
    let shard = index.saturating_add(1).checked_sub(*first).and_then(|index| Shard::new(index, total));
    shard.ok_or_else(|| {
        error(format!("{index_var} is {index}, but the shard count is {total} (numbered from {first})"))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(text: &str, variables: &[(&str, &str)]) -> Result<String, String> {
        let env_var =
            |name: &str| variables.iter().find(|(key, _)| *key == name).map(|(_, value)| (*value).to_owned());
        parse_shard_with_env(text, env_var).map(|shard| shard.to_string())
    }

    #[test]
    fn auto_shard_is_detected_for_each_scheduler() {
        for (variables, shard) in [
            ([("SLURM_ARRAY_TASK_ID", "3"), ("SLURM_ARRAY_TASK_COUNT", "8")], "3/8"),
            ([("CIRCLE_NODE_INDEX", "0"), ("CIRCLE_NODE_TOTAL", "4")], "1/4"),
            ([("BUILDKITE_PARALLEL_JOB", "3"), ("BUILDKITE_PARALLEL_JOB_COUNT", "4")], "4/4"),
            ([("CI_NODE_INDEX", "4"), ("CI_NODE_TOTAL", "4")], "4/4"),
        ] {
            assert_eq!(parse("auto", &variables).as_deref(), Ok(shard));
        }
        assert_eq!(parse("auto/9", &[("JOB_COMPLETION_INDEX", "8")]).as_deref(), Ok("9/9"));
        assert_eq!(parse("2/3", &[("CI_NODE_INDEX", "1")]).as_deref(), Ok("2/3"));
    }

    /// A resubmitted Slurm task is the only task of its array, so its index can exceed the count.
    #[test]
    fn invalid_shard_error_names_its_cause() {
        let resubmitted = [("SLURM_ARRAY_TASK_ID", "3"), ("SLURM_ARRAY_TASK_COUNT", "1")];
        assert_eq!(parse("auto/8", &resubmitted).as_deref(), Ok("3/8"));
        for (text, variables, expected) in [
            (
                "auto",
                &resubmitted[..],
                "SLURM_ARRAY_TASK_ID is 3, but the shard count is 1 (numbered from 1)",
            ),
            ("auto", &[("JOB_COMPLETION_INDEX", "1")], "write auto/N"),
            ("auto", &[("CI_NODE_INDEX", "1")], "CI_NODE_TOTAL is not set"),
            ("auto", &[("CI_NODE_INDEX", "x"), ("CI_NODE_TOTAL", "2")], "CI_NODE_INDEX is `x`"),
            (
                "auto",
                &[("CIRCLE_NODE_INDEX", "2"), ("CIRCLE_NODE_TOTAL", "0")],
                "is 2, but the shard count is 0",
            ),
            ("auto", &[], "supports Slurm, Kubernetes, CircleCI, Buildkite, GitLab"),
            ("auto8", &[], "expected M/N, auto, or auto/N"),
            ("4/3", &[], "is not a shard"),
        ] {
            let error = parse(text, variables).expect_err(text);
            assert!(error.contains(expected), "{text}: {error}");
        }
    }
}
