//! Parses `--shard M/N`, which splits a campaign's seeds over N parallel jobs and runs part M.
//! `auto` reads M and N from the environment variables of the CI system or job scheduler.

use whitewater_campaign::shard::Shard;
use whitewater_report::format::format_number;

/// A CI system or job scheduler that numbers its parallel jobs.
struct JobScheduler {
    name: &'static str,
    /// The name of the environment variable that holds this job's index, and the index (0 or 1) that
    /// the scheduler gives its first job.
    index_var_and_first: (&'static str, u64),
    /// The environment variable that holds the number of parallel jobs, if the scheduler sets one.
    count_var: Option<&'static str>,
}

/// The schedulers that `--shard auto` detects. The first whose index variable is set is used.
const JOB_SCHEDULERS: [JobScheduler; 5] = [
    JobScheduler {
        name: "Slurm",
        index_var_and_first: ("SLURM_ARRAY_TASK_ID", 1),
        count_var: Some("SLURM_ARRAY_TASK_COUNT"),
    },
    JobScheduler { name: "Kubernetes", index_var_and_first: ("JOB_COMPLETION_INDEX", 0), count_var: None },
    JobScheduler {
        name: "CircleCI",
        index_var_and_first: ("CIRCLE_NODE_INDEX", 0),
        count_var: Some("CIRCLE_NODE_TOTAL"),
    },
    JobScheduler {
        name: "Buildkite",
        index_var_and_first: ("BUILDKITE_PARALLEL_JOB", 0),
        count_var: Some("BUILDKITE_PARALLEL_JOB_COUNT"),
    },
    JobScheduler {
        name: "GitLab",
        index_var_and_first: ("CI_NODE_INDEX", 1),
        count_var: Some("CI_NODE_TOTAL"),
    },
];

/// Parses `M/N`, `auto`, or `auto/N` for a scheduler that does not export the job count.
pub(crate) fn parse_shard(text: &str) -> Result<Shard, String> {
    let shard = parse_shard_with_env(text, |name| std::env::var(name).ok())?;
    match shard.total() <= Shard::MAX_COUNT {
        true => Ok(shard),
        false => Err(format!("a campaign has at most {} shards", format_number(Shard::MAX_COUNT))),
    }
}

fn parse_shard_with_env(text: &str, read_env_var: impl Fn(&str) -> Option<String>) -> Result<Shard, String> {
    let shard_count = match text.strip_prefix("auto") {
        Some("") => None,
        Some(job_count_text) => {
            let shard_count =
                job_count_text.strip_prefix('/').and_then(|shard_count| shard_count.parse::<u64>().ok());
            Some(shard_count.ok_or("expected M/N, auto, or auto/N with the number of shards")?)
        }
        None => {
            return text
                .parse()
                .map_err(|error: whitewater_campaign::shard::ParseShardError| error.to_string());
        }
    };
    let detected_scheduler = JOB_SCHEDULERS
        .iter()
        .find_map(|scheduler| Some((scheduler, read_env_var(scheduler.index_var_and_first.0)?)));
    let Some((JobScheduler { name, index_var_and_first: (index_var, first_index), count_var }, index)) =
        detected_scheduler
    else {
        let supported_names: Vec<&str> = JOB_SCHEDULERS.iter().map(|scheduler| scheduler.name).collect();
        return Err(format!(
            "cannot detect the shard; pass M/N (`auto` supports {})",
            supported_names.join(", ")
        ));
    };
    let detection_error = |reason: String| format!("cannot detect the shard from {name}: {reason}");
    let parse_var = |name: &str, text: &str| {
        text.parse::<u64>().map_err(|_| detection_error(format!("{name} is `{text}`")))
    };
    let shard_count = match (shard_count, count_var) {
        (Some(shard_count), _) => shard_count,
        (None, Some(count_var)) => {
            let text =
                read_env_var(count_var).ok_or_else(|| detection_error(format!("{count_var} is not set")))?;
            parse_var(count_var, &text)?
        }
        (None, None) => {
            return Err(detection_error("the shard count is not available; write auto/N".to_owned()));
        }
    };
    let index = parse_var(index_var, &index)?;
    let shard =
        index.saturating_add(1).checked_sub(*first_index).and_then(|index| Shard::new(index, shard_count));
    shard.ok_or_else(|| {
        detection_error(format!(
            "{index_var} is {index}, but the shard count is {shard_count} (numbered from {first_index})"
        ))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(text: &str, env_vars: &[(&str, &str)]) -> Result<String, String> {
        let read_env_var =
            |name: &str| env_vars.iter().find(|(key, _)| *key == name).map(|(_, value)| (*value).to_owned());
        parse_shard_with_env(text, read_env_var).map(|shard| shard.to_string())
    }

    #[test]
    fn auto_shard_is_detected_for_each_scheduler() {
        for (env_vars, shard) in [
            ([("SLURM_ARRAY_TASK_ID", "3"), ("SLURM_ARRAY_TASK_COUNT", "8")], "3/8"),
            ([("CIRCLE_NODE_INDEX", "0"), ("CIRCLE_NODE_TOTAL", "4")], "1/4"),
            ([("BUILDKITE_PARALLEL_JOB", "3"), ("BUILDKITE_PARALLEL_JOB_COUNT", "4")], "4/4"),
            ([("CI_NODE_INDEX", "4"), ("CI_NODE_TOTAL", "4")], "4/4"),
        ] {
            assert_eq!(parse("auto", &env_vars).as_deref(), Ok(shard));
        }
        assert_eq!(parse("auto/9", &[("JOB_COMPLETION_INDEX", "8")]).as_deref(), Ok("9/9"));
        assert_eq!(parse("2/3", &[("CI_NODE_INDEX", "1")]).as_deref(), Ok("2/3"));
    }

    /// A resubmitted Slurm task is the only task of its array, so its index can exceed the count.
    #[test]
    fn invalid_shard_error_names_its_cause() {
        let resubmitted_task_env = [("SLURM_ARRAY_TASK_ID", "3"), ("SLURM_ARRAY_TASK_COUNT", "1")];
        assert_eq!(parse("auto/8", &resubmitted_task_env).as_deref(), Ok("3/8"));
        for (text, env_vars, expected) in [
            (
                "auto",
                &resubmitted_task_env[..],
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
            let error = parse(text, env_vars).expect_err(text);
            assert!(error.contains(expected), "{text}: {error}");
        }
    }
}
