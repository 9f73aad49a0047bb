//! Client groups in a scenario file: their size, request rate and mix of operations.

use crate::duration::Time;
use crate::file::distribution::DistributionSpec;
use crate::file::probability::Probability;
use crate::file::random_value::{MaybeRandom, Sampler};
use crate::model::plan::{ClientPlan, Pace};
use crate::random::draws::Chance;
use crate::syntax::path::Path;
use schemars::JsonSchema;
use serde::Deserialize;

/// A group of identical clients that read and write a key-value store.
#[derive(Clone, Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, expecting = "an object that describes clients")]
#[schemars(extend(
    "oneOf" = [{"required": ["every"]}, {"required": ["think"]}],
    "examples" = [{"count": 3, "every": "25ms"}, {"count": 8, "think": {"exponential": {"mean": "20ms"}}, "reads": 0.9}],
))]
pub(crate) struct Clients {
    /// The number of clients.
    pub(crate) count: MaybeRandom<u64>,
    /// Open loop: the interval between a client's requests, regardless of responses.
    pub(crate) every: Option<DistributionSpec>,
    /// Closed loop: the delay between a response and the client's next request.
    pub(crate) think: Option<DistributionSpec>,
    /// The number of keys. Default: 4.
    #[serde(default = "default_keys")]
    #[schemars(schema_with = "crate::file::schema::keys")]
    pub(crate) keys: MaybeRandom<u64>,
    /// The probability that a request is a read. Default: 0.25.
    #[serde(default = "default_reads")]
    pub(crate) reads: MaybeRandom<Probability>,
    /// The probability that a request goes to the first (hot) key. Other requests choose uniformly among all
    /// keys. Default: 0.
    pub(crate) skew: Option<MaybeRandom<Probability>>,
    /// How long a client waits for a response before it retries on another node. Default: 500ms.
    #[serde(default = "default_timeout")]
    pub(crate) timeout: MaybeRandom<Time>,
}

fn default_keys() -> MaybeRandom<u64> {
    MaybeRandom::Plain(4)
}

fn default_reads() -> MaybeRandom<Probability> {
    MaybeRandom::Plain(Probability::per_billion(250_000_000))
}

fn default_timeout() -> MaybeRandom<Time> {
    MaybeRandom::Plain(Time(500_000_000))
}

impl Clients {
    /// Converts the group for one run, sampling its random values.
    pub(crate) fn resolve(&self, sampler: &mut Sampler, path: &Path<'_>) -> ClientPlan {
        let skew = self.skew.as_ref();
        ClientPlan {
            count: sampler.sample(&path.field("count"), &self.count) as u32,
            pace: self.resolve_pace(sampler, path),
            keys: sampler.sample(&path.field("keys"), &self.keys) as u32,
            reads: sampler.sample(&path.field("reads"), &self.reads).to_chance(),
            skew: skew.map_or(Chance::NEVER, |skew| sampler.sample(&path.field("skew"), skew).to_chance()),
            timeout: sampler.sample(&path.field("timeout"), &self.timeout).0,
        }
    }

    fn resolve_pace(&self, sampler: &mut Sampler, path: &Path<'_>) -> Pace {
        match (&self.every, &self.think) {
            (Some(every), _) => Pace::Every(every.resolve(sampler, &path.field("every"))),
            (None, think) => {
                let think = think.as_ref().expect("clients without either pace were refused");
                Pace::Think(think.resolve(sampler, &path.field("think")))
            }
        }
    }
}
