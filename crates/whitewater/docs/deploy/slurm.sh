#!/bin/sh
#SBATCH --job-name=whitewater
#SBATCH --array=1-8
#SBATCH --cpus-per-task=2
#SBATCH --requeue
# Runs one shard of `whitewater test`, which gets the arguments. See `whitewater manual schedulers`.
# The number after `auto/` is the total number of shards, and must match --array.
# The tasks share one folder, so they do not build: run `whitewater check` first.
exec whitewater test "$@" --project whitewater.toml --no-build --shard auto/8 --threads "$SLURM_CPUS_PER_TASK" \
    --resume --report-dir "shards/$SLURM_ARRAY_TASK_ID"
