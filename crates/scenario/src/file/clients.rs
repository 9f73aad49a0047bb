//! Client groups in a scenario file: their size, request rate and mix of operations.

use crate::duration::DurationSpec;
use crate::file::distribution::DistributionSpec;
use crate::file::probability::Probability;
use crate::file::random_value::{MaybeRandom, Sampler};
use crate::file::target::NodeSet;
use crate::model::clients::DEFAULT_CLIENT_TIMEOUT;
use crate::model::plan::{ClientPacing, ClientPlan};
use crate::random::draws::Chance;
use crate::syntax::path::JsonPath;
use schemars::JsonSchema;
use serde::Deserialize;

/// A group of identical clients that read and write a key-value store.
#[derive(Clone, Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, expecting = "an object that describes clients")]
#[schemars(extend(
    "oneOf" = [{"required": ["every"]}, {"required": ["think"]}],
    "examples" = [{"count": 3, "every": "25ms"}, {"count": 8, "think": {"exponential": {"mean": "20ms"}}, "reads": 0.9}],
))]
#[schemars(rename = "Clients")]
pub(crate) struct ClientGroup {
    /// The number of clients.
    pub(crate) count: MaybeRandom<u64>,
    /// Open loop: the interval between a client's requests, regardless of responses.
    pub(crate) every: Option<DistributionSpec>,
    /// Closed loop: the delay between a response and the client's next request.
    pub(crate) think: Option<DistributionSpec>,
    /// The number of keys. Default: 4.
    #[serde(default = "default_key_count")]
    #[schemars(schema_with = "crate::file::schema::key_count_schema")]
    pub(crate) keys: MaybeRandom<u64>,
    /// The probability that a request is a read. Default: 0.25.
    #[serde(default = "default_read_probability")]
    pub(crate) reads: MaybeRandom<Probability>,
    /// The probability that a request goes to the first (hot) key. Other requests choose uniformly among all
    /// keys. Default: 0.
    pub(crate) skew: Option<MaybeRandom<Probability>>,
    /// How long a client waits for a response before it retries on another node. Default: 500ms.
    #[serde(default = "default_response_timeout")]
    pub(crate) timeout: MaybeRandom<DurationSpec>,
    /// The region that the clients are in. Default: that of `node`.
    pub(crate) region: Option<String>,
    /// The only node to which the clients send requests. Default: they look for the leader.
    pub(crate) node: Option<NodeSet>,
}

fn default_key_count() -> MaybeRandom<u64> {
    MaybeRandom::Constant(4)
}

fn default_read_probability() -> MaybeRandom<Probability> {
    MaybeRandom::Constant(Probability::from_per_billion(250_000_000))
}

fn default_response_timeout() -> MaybeRandom<DurationSpec> {
    MaybeRandom::Constant(DurationSpec(DEFAULT_CLIENT_TIMEOUT))
}

impl ClientGroup {
    /// Converts the client group to its form in one run's plan, sampling any random values.
    pub(crate) fn resolve(&self, sampler: &mut Sampler, path: &JsonPath<'_>) -> ClientPlan {
        let hot_key_probability = self.skew.as_ref();
        ClientPlan {
            count: sampler.sample(&path.field("count"), &self.count) as u32,
            pace: self.resolve_request_pacing(sampler, path),
            keys: sampler.sample(&path.field("keys"), &self.keys) as u32,
            reads: sampler.sample(&path.field("reads"), &self.reads).to_chance(),
            skew: hot_key_probability.map_or(Chance::NEVER, |hot_key_probability| {
                sampler.sample(&path.field("skew"), hot_key_probability).to_chance()
            }),
            timeout: sampler.sample(&path.field("timeout"), &self.timeout).0,
        }
    }

    fn resolve_request_pacing(&self, sampler: &mut Sampler, path: &JsonPath<'_>) -> ClientPacing {
        match (&self.every, &self.think) {
            (Some(request_interval), _) => {
                ClientPacing::Every(request_interval.resolve(sampler, &path.field("every")))
            }
            (None, think_time) => {
                let think_time = think_time.as_ref().expect("clients without either pace were refused");
                ClientPacing::Think(think_time.resolve(sampler, &path.field("think")))
            }
        }
    }
}
