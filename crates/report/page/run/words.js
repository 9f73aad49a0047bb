// Names and numbers as text.

const ROLES = ["follower", "candidate", "leader"];

const nodeName = (node) => "n" + (node + 1);
const commandName = (client, serial) => client ? `c${client}#${serial}` : "no command";
const grouped = (number) => String(number).replace(/\B(?=(\d{3})+$)/g, ",");
const seconds = (nanos) => (Math.floor(nanos / 1000) / 1e6).toFixed(6) + "s";

const EVERYWHERE = new Set(["partitioned", "healed", "released", "act", "settling"]);
