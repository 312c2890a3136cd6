// SPDX-License-Identifier: Apache-2.0
// The part of the field table about the run and its workers: data only.
#include <vector>

#include "core/spec/exchange/algorithms.h"
#include "core/spec/limits.h"
#include "core/spec/schema_fields.h"
#include "core/spec/schema_table.h"

namespace gg::internal {

std::vector<Field> ClusterFields() {
  return {
      Choice(
          "spec.exchange.algorithm", GG_REF(exchange.algorithm), AlgorithmNames(),
          "How workers synchronize their replicas. gossip-grad: each worker exchanges with one "
          "or a few partners per step. allreduce: every step uses the mean gradient of all "
          "workers; "
          "allreduce-layerwise: the same, layer by layer during back-propagation. reduce-scatter: "
          "each worker updates one slice of the weights and sends it to all. hybrid: allreduce "
          "with "
          "linear layers split across groups of `group_size` workers. periodic-average, "
          "local-sgd: models are averaged every `period` steps. cocod: the same, overlapped with "
          "the next steps. sign-mean: the mean of all, one step late and as signs, for slow links. "
          "d-psgd: each step averages with both ring neighbours. sgp: each step "
          "pushes half of the model's push-sum weight to one partner. ad-psgd: pairs average when "
          "both are ready. gosgd: a worker occasionally pushes its model to a random peer. easgd: "
          "every `period` steps, each model and a shared centre move towards each other. none: "
          "workers train independently and are averaged once at the end."),
      Choice(
          "spec.exchange.schedule", GG_REF(exchange.schedule),
          {"dissemination", "hypercube", "ring", "exponential", "random", "hierarchical", "graph"},
          "How partners are chosen. dissemination: works for any number of workers. hypercube: "
          "partners swap; needs a power of two. ring: the next worker. exponential: the worker 2^k "
          "ranks ahead. random: new pairs each step. hierarchical: every step averages within a "
          "group (`topology`) and exchanges with one worker of another group; not for sgp. graph: "
          "as listed in `graph_file`."),
      Text("spec.exchange.graph_file", GG_REF(exchange.graph_file),
           "Path of the graph file (docs/formats/graph.md), the same on every worker."),
      Text("spec.exchange.topology", GG_REF(exchange.topology),
           "Topology label that defines the groups: workers with the same value form a group. host "
           "is the worker's host name; set other labels with gg-worker --topology."),
      Bool("spec.exchange.rotate", GG_REF(exchange.rotate),
           "Permute the workers every cycle (ceil(log2 p) steps in most schedules; every 16 "
           "cycles from 18 workers on), so that all pairs eventually meet."),
      Choice("spec.exchange.payload", GG_REF(exchange.payload),
             {"gradients", "weights", "weights-momentum"},
             "What workers send. If it is not set, `tune` auto gives gossip-grad weights-momentum "
             "in a script job, and in a built-in job from 8 workers, unless `overlap` step, "
             "`fragments` or `period` rules out fresh partners. With gradients alone the models "
             "drift apart, so combine it with "
             "`average_every`. local-sgd averages weights or weights-momentum; d-psgd, sgp, gosgd, "
             "ad-psgd and easgd need weights; the other algorithms have a fixed payload."),
      Choice("spec.exchange.overlap", GG_REF(exchange.overlap), {"none", "layerwise", "step"},
             "How communication overlaps computation. none: exchange after the step. layerwise: "
             "send each layer as soon as it is ready and wait for it when it is next needed. step: "
             "mix the partner's state one step later. For sgp, layerwise is the same as none. "
             "With `fragments` or gossip-grad's `period` above 1, none mixes each exchange at "
             "once, and the other values let it travel during the following steps."),
      Int("spec.exchange.average_every", GG_REF(exchange.average_every), "steps",
          From(0, kMaxCount), "Take an exact average over all workers every N steps. 0 = never."),
      Float("spec.exchange.deadline_seconds", GG_REF(exchange.deadline_seconds), "seconds",
            From(0.001, 3600),
            "How long a partner may be silent before a step continues without the exchange."),
      Bool("spec.exchange.adaptive_deadline", GG_REF(exchange.adaptive_deadline),
           "Divide the samples of each step among the workers by their speed, and set aside a "
           "worker that would only slow the job. With false or `train.deterministic`, the parts "
           "do not depend on speed, and the slowest worker sets the pace."),
      Int("spec.exchange.bucket_bytes", GG_REF(exchange.bucket_bytes), "bytes", From(0, 1 << 30),
          "Adjacent layers are sent together in buckets of up to this size. 0 = one bucket per "
          "layer."),
      Int("spec.exchange.period", GG_REF(exchange.period), "steps", From(0, kMaxCount),
          "Steps between averages; for gossip-grad, between exchanges. 0 = the algorithm's "
          "default: 1 for gossip-grad, ceil(log2 p) for periodic-average, 8 for local-sgd, 5 for "
          "cocod, 4 for easgd."),
      Int("spec.exchange.fragments", GG_REF(exchange.fragments), "", From(1, 1024),
          "Split the model into this many parts, which travel in turn. gossip-grad sends one per "
          "exchange, which divides the bytes but costs accuracy, so set `encoding` first. "
          "local-sgd averages one every `period` / `fragments` steps, which spreads the same bytes "
          "over the period. sign-mean sends one per step, which divides its two bits a parameter."),
      Int("spec.exchange.partners", GG_REF(exchange.partners), "", From(0, 8),
          "Partners that a worker mixes with in each exchange, one after another. More keep the "
          "replicas closer, and so the result nearer to all-reduce's. With weights-momentum, most "
          "of "
          "the bytes for all of them overlap with computing, and otherwise only the first's. "
          "0 = one; with `tune` auto and no `overlap`, `fragments` or `period` set, two from 5 "
          "workers where weights-momentum is the default, or three from 9 and four from 33 if "
          "only weights travel."),
      Float("spec.exchange.local_from_epoch", GG_REF(exchange.local_from_epoch), "epochs",
            From(0, 1e6), "Average after every step until this epoch (post-local SGD). 0 = never."),
      Choice(
          "spec.exchange.outer_optimizer", GG_REF(exchange.outer_optimizer),
          {"none", "nesterov", "heavy-ball"},
          "Treat the change of the weights from one average to the next as a gradient, and apply "
          "it with this kind of momentum. DiLoCo: local-sgd with nesterov; with `fragments`, "
          "Streaming DiLoCo. SlowMo: gossip-grad with `average_every` and heavy-ball. NoLoCo: "
          "gossip-grad with schedule random, a `period` and heavy-ball. Needs payload weights."),
      Float("spec.exchange.outer_learning_rate", GG_REF(exchange.outer_learning_rate), "",
            Above(0, 100),
            "Learning rate of the outer optimizer. 1 with `outer_momentum` 0 gives the plain "
            "average."),
      Float("spec.exchange.outer_momentum", GG_REF(exchange.outer_momentum), "", HalfOpen(0, 1),
            "Momentum of the outer optimizer. DiLoCo uses 0.9, NoLoCo 0.5."),
      Int("spec.exchange.group_size", GG_REF(exchange.group_size), "workers",
          From(0, limits::kMaxWorkers),
          "Workers that split the linear layers among them. 0 = the size that sends the fewest "
          "bytes."),
      Choice("spec.exchange.collective", GG_REF(exchange.collective),
             {"auto", "ring", "halving-doubling", "recursive-doubling"},
             "Collective algorithm for sums over all workers or over a group. auto: chosen by "
             "vector size. `average_every` and `final_average` always use ring."),
      Float("spec.exchange.collective_seconds", GG_REF(exchange.collective_seconds), "seconds",
            From(0.001, 86400),
            "Limit on silence in steps that need all workers. If it expires, they regroup and try "
            "again, up to 20 times without progress."),
      Choice("spec.exchange.encoding", GG_REF(exchange.encoding),
             {"fp32", "bf16", "fp16", "int8", "topk", "coded1", "coded2", "coded4", "coded8"},
             "Wire format of the values. bf16, fp16: half the bytes. int8: a quarter of the bytes, "
             "in blocks with a shared exponent and stochastic rounding. topk: only the largest "
             "gradients and their indices; the remainder is added to the next gradients. "
             "coded1 to coded8, for allreduce only: so many bits a value, with unbiased noise "
             "that is the same on all workers."),
      Float("spec.exchange.topk_share", GG_REF(exchange.topk_share), "", Above(0, 1),
            "Fraction of the values that are sent."),
      Choice("spec.exchange.tune", GG_REF(exchange.tune), {"none", "auto"},
             "auto: measure the links and the steps while the job runs, and choose the "
             "`partners`, `payload`, `overlap`, `encoding`, `fragments` and `period` that reach a "
             "loss soonest, within `max_loss_gap`. "
             "If the job sets none of these but `payload`, nor `algorithm`, a slow link may also "
             "get sign-mean. "
             "An event states each change from the defaults, and its price in steps. Fields that "
             "you set stay as they are. Nothing is tuned "
             "with `train.deterministic`, payload gradients, schedule hierarchical or an outer "
             "optimizer. Script jobs default to auto."),
      Float("spec.exchange.max_loss_gap", GG_REF(exchange.max_loss_gap), "nats", From(0, 100),
            "`tune` chooses no setting that it expects to end further above all-reduce's loss "
            "than this, in a run of this length. The job's own settings, the defaults and "
            "whatever costs no more are always allowed. Raise it to trade quality for speed on a "
            "slow link. Above its "
            "default, it also lets `tune` round a script's weights without fresh partners, which "
            "can drown small updates."),
      Float("spec.exchange.push_probability", GG_REF(exchange.push_probability), "", Above(0, 1),
            "Probability that a worker pushes its model after a step."),
      Float("spec.exchange.elastic_beta", GG_REF(exchange.elastic_beta), "", Above(0, 1),
            "Total moving rate of the centre towards the workers; each worker contributes this "
            "rate divided by the number of workers."),
      Bool("spec.exchange.asynchronous", GG_REF(exchange.asynchronous),
           "Workers do not wait for each other."),
      Int("spec.exchange.staleness_bound", GG_REF(exchange.staleness_bound), "steps",
          From(0, kMaxCount),
          "Maximum age of a message in steps. sgp waits for a message at this age; the other "
          "algorithms reject older ones. 0 = 1 for sgp, no limit for the others."),
      Float("spec.exchange.norm_limit", GG_REF(exchange.norm_limit), "", From(0, 1e12),
            "Reject received weights whose norm exceeds this multiple of the local norm. 0 = no "
            "limit."),
      Int("spec.exchange.quarantine_after", GG_REF(exchange.quarantine_after), "messages",
          From(0, kMaxCount),
          "Ignore a worker's messages for a while after rejecting this many in a row. 0 = never."),
      Bool("spec.exchange.proportional_batches", GG_REF(exchange.proportional_batches),
           "Size each worker's batch in proportion to its measured speed, averaging "
           "`train.batch_size`, so that all finish a step together. Each run measures the speeds "
           "again, so runs are not reproducible. Needs `data.exchange` none."),
      Bool("spec.exchange.final_average", GG_REF(exchange.final_average),
           "Finish with an average of all replicas, which becomes the trained model."),

      Int("spec.train.epochs", GG_REF(train.epochs), "epochs", From(1, 1000000),
          "Passes over the training set."),
      Int("spec.train.max_steps", GG_REF(train.max_steps), "steps", From(0, kMaxCount),
          "Stop after N steps, even within an epoch. These are steps of full batches: while slow "
          "workers take smaller ones, the job takes more steps for the same samples. 0 = no step "
          "limit."),
      Int("spec.train.batch_size", GG_REF(train.batch_size), "samples", From(1, 1 << 20),
          "Samples per worker per step. A slow worker takes fewer (`exchange.adaptive_deadline`)."),
      Uint("spec.train.seed", GG_REF(train.seed),
           "Seed for all random choices: initial weights, sample order and partners. If a script "
           "job sets it, it replaces the script's own seed."),
      Int("spec.train.evaluate_every_epochs", GG_REF(train.evaluate_every_epochs), "epochs",
          From(0, 1000000), "Evaluate on the test set every N epochs. 0 = only at the end."),
      Bool("spec.train.keep_best", GG_REF(train.keep_best),
           "End with the evaluated epoch that has the best test accuracy, or without classes the "
           "lowest test loss. Every worker then evaluates on the whole test set, and keeps a copy "
           "of "
           "its best model in memory."),
      Bool("spec.train.deterministic", GG_REF(train.deterministic),
           "Use fixed kernels instead of autotuning. Autotuning times the kernels when the model "
           "is built and stores its choices in the worker's cache directory; runs are "
           "bit-identical as long as they find the same choices there. With fixed kernels, runs "
           "are also bit-identical without a cache and across machines with the same CPU. In both "
           "cases the number of threads must match. On a GPU, only this setting makes runs "
           "bit-identical, because the fastest convolutions may add in any order. Also keeps "
           "batches independent of the workers' speeds, and turns `exchange.tune` off."),
      Choice("spec.train.precision", GG_REF(train.precision), {"fp32", "tf32", "bf16", "fp16"},
             "Compute precision. bf16, fp16: activations, their gradients and GEMM operands have "
             "16 bits; weights, weight gradients, optimizer state, sums and statistics stay fp32, "
             "as does the exchange (see `exchange.encoding`). tf32: everything is fp32, but GEMM "
             "operands are rounded to about three decimal digits. bf16 needs device cuda, or "
             "onednn on a CPU with bf16 instructions; tf32 and fp16 need device cuda."),
      Float("spec.train.loss_scale", GG_REF(train.loss_scale), "", From(0, 1 << 24),
            "Loss scale, which keeps small fp16 gradients from underflowing; gradients are "
            "unscaled before they are used or exchanged. 0 = dynamic: starts at 65536, doubles "
            "after 2000 steps without an overflow and halves after an overflow. Overflowed "
            "gradients are discarded. Used by precision fp16 only."),
      Bool("spec.train.cuda_graphs", GG_REF(train.cuda_graphs),
           "Capture a step's GPU launches and replay them as a few CUDA graphs. Results are "
           "bit-identical and the host does less work, which helps models with many small layers. "
           "Used by device cuda only."),

      Int("spec.workers.min", GG_REF(workers.min), "workers", From(1, limits::kMaxWorkers),
          "The job waits until this many workers are available. After a minute, min_left are "
          "enough "
          "to resume from a checkpoint at the coordinator."),
      Int("spec.workers.max", GG_REF(workers.max), "workers", From(1, limits::kMaxWorkers),
          "The job takes idle workers up to this number, even while it runs. Before starting with "
          "fewer, it waits briefly for more. `ggctl local run` always starts this many."),
      Int("spec.workers.threads", GG_REF(workers.threads), "threads", From(0, 1024),
          "Compute threads per worker. 0 = the worker's own setting: by default all cores it may "
          "use, or its share of them in `ggctl local run`."),
      Choice("spec.workers.device", GG_REF(workers.device),
             {"auto", "cpu", "reference", "onednn", "cuda"},
             "Compute backend. auto: the worker's own setting, by default the fastest CPU backend. "
             "cpu: the fastest CPU backend. reference: slow plain loops, for comparison. onednn: "
             "the oneDNN library. cuda (or gpu): the first NVIDIA GPU visible to the worker."),
      Choice("spec.workers.transport", GG_REF(workers.transport), {"auto", "rdma", "grpc"},
             "Transport for the exchange. auto: RDMA between workers that both have it, otherwise "
             "gRPC (HTTP/2 over TCP). rdma: RDMA only; the job fails if any two of its workers "
             "cannot use it. grpc: gRPC only."),
      Float("spec.workers.start_timeout_seconds", GG_REF(workers.start_timeout_seconds), "seconds",
            From(0.1, 86400),
            "Time allowed for the assigned workers to load the data and build the model. "
            "A job gets 10 ms more for each worker beyond 64."),
      Choice("spec.workers.lost", GG_REF(workers.lost), {"continue", "fail"},
             "What happens when the job loses a worker. continue: the others keep training and "
             "take over its samples. fail: the job fails."),
      Int("spec.workers.min_left", GG_REF(workers.min_left), "workers",
          From(1, limits::kMaxWorkers),
          "The fewest workers with which the job keeps training. If fewer remain, it restarts from "
          "its checkpoint, or fails if it takes none. Used by lost: continue only."),
      Choice("spec.workers.stragglers", GG_REF(workers.stragglers), {"report", "evict"},
             "What happens to a straggler. report: an event names it and the cause, and it stays "
             "in the job; see `exchange.adaptive_deadline`. evict: if it stays slow, the others "
             "continue without it; it may rejoin later."),
      Float("spec.workers.straggler_factor", GG_REF(workers.straggler_factor), "", Above(1, 1e6),
            "A worker is a straggler if its steps take this many times as long as the median of "
            "the others."),
      Choice("spec.workers.partition", GG_REF(workers.partition), {"continue", "pause-minority"},
             "What workers do when they are cut off from the coordinator and from most other "
             "workers. continue: they keep training as a separate group, and their progress is "
             "merged later. pause-minority: they wait."),
      Float("spec.workers.max_seconds", GG_REF(workers.max_seconds), "seconds", From(0, 31536000),
            "The job fails once it has held workers for this long, over all its restarts. Time in "
            "the queue or paused does not count. 0 = no limit."),
      Bool("spec.workers.dedicated", GG_REF(workers.dedicated),
           "The job takes only workers that were started for it with `gg-worker --job NAME`, such "
           "as the Pods of a Kubernetes run."),

      Text("spec.checkpoint.folder", GG_REF(checkpoint.folder),
           "Checkpoint directory, local to each worker or shared. A relative path is resolved "
           "against the job file's directory. Unless the job sets it, `ggctl` chooses one; empty = "
           "no checkpoints. With `script.ddp`: "
           "the directory or file in which the program keeps its own."),
      Int("spec.checkpoint.every_epochs", GG_REF(checkpoint.every_epochs), "epochs",
          From(0, 1000000),
          "Write a checkpoint every N epochs, or rounds in a script that has them. 0 = none at "
          "epoch boundaries. Where `ggctl` chooses `folder`, the default is 0, and checkpoints "
          "come by the clock (`time_share`)."),
      Int("spec.checkpoint.every_steps", GG_REF(checkpoint.every_steps), "steps",
          From(0, kMaxCount),
          "Also write a checkpoint every N steps. 0 = only at epoch boundaries."),
      Int("spec.checkpoint.keep", GG_REF(checkpoint.keep), "checkpoints", From(2, 1000000),
          "Number of checkpoints to keep; older ones are deleted. At least 2, because a power "
          "failure can leave the newest incomplete. The coordinator keeps as many uploaded ones, "
          "and also the one from which a DDP program last resumed, since that one is known to "
          "load."),
      Text("spec.checkpoint.resume_from", GG_REF(checkpoint.resume_from),
           "Checkpoint directory of an earlier run; the job starts from the newest valid "
           "checkpoint in it. A relative path is resolved against the job file's directory. Empty "
           "= start from scratch."),
      Int("spec.checkpoint.restarts", GG_REF(checkpoint.restarts), "", From(0, 1000000),
          "How many times the job may restart after a failure of its program. Progress resets the "
          "count, and a machine that leaves or is lost does not add to it. 0 = no restart after "
          "any "
          "fault. Restarts need `folder` or `script.ddp`. "
          "It also limits how often one worker starts its script again after an exception."),
      Int("spec.checkpoint.replicas", GG_REF(checkpoint.replicas), "workers", From(0, 1000000),
          "How many workers write their replica, so that a checkpoint's size does not grow with "
          "the job. They are spread over hosts. A resumed job has only their models, and may "
          "repeat part of an epoch. 0 = all. Used with `folder` only."),
      Bool("spec.checkpoint.upload", GG_REF(checkpoint.upload),
           "Copy one replica of each checkpoint to the coordinator in the background, so that the "
           "job survives the loss of all its workers and their disks. `ggctl submit` turns it on "
           "unless you name a place for the checkpoints or pass `--no-keep`. With `--upload` and "
           "`--ddp`, it is also on if you set `folder`."),
      Float("spec.checkpoint.wait_seconds", GG_REF(checkpoint.wait_seconds), "seconds",
            From(0, 31536000),
            "How long a job that could resume waits for a worker that has its newest checkpoint. "
            "It then takes an older one, or starts from scratch."),
      Text("spec.checkpoint.resume_job", GG_REF(checkpoint.resume_job),
           "Id of an earlier job. If no worker has its checkpoint in `resume_from`, one downloads "
           "it from the coordinator. `ggctl restart` sets this."),
      Float("spec.checkpoint.save_wait_seconds", GG_REF(checkpoint.save_wait_seconds), "seconds",
            From(0, 31536000),
            "How long a pause, a drain or a resize waits for the next checkpoint before it stops "
            "the job anyway."),
      Float("spec.checkpoint.time_share", GG_REF(checkpoint.time_share), "", From(0, 1),
            "Share of the job's time that checkpoints by the clock may take; 0 = there are none. "
            "`ggctl` sets 0.02 unless the job sets `every_epochs` or `every_steps`."),

      Words("spec.script.command", GG_REF(script.command),
            "The program and its arguments: `[python, train.py, --epochs, 3]`. A single string is "
            "split into words as a shell would split it, but no shell runs it. Workers need "
            "`--allow-scripts`."),
      Text("spec.script.directory", GG_REF(script.directory),
           "Working directory of the script, the same on every worker. A relative path is resolved "
           "against the job file's directory. Empty = the worker's own, which in `ggctl local run` "
           "is the current directory."),
      Map("spec.script.env", GG_REF(script.env),
          "Variables to add to the script's environment. Everyone who can see the job can read "
          "them, except for credentials such as `HF_TOKEN`, which `ggctl` moves to `secrets`."),
      Float("spec.script.step_timeout_seconds", GG_REF(script.step_timeout_seconds), "seconds",
            From(0.1, 604800),
            "The script counts as hung after this long without finishing a step. Allow for "
            "compilation and evaluation. A DDP program has no timeout unless the job sets one."),
      Int("spec.script.processes", GG_REF(script.processes), "processes", From(0, 64),
          "Processes that each worker starts, with torchrun's variables. Under DDP or FSDP they "
          "are one replica. 0 = the command once, without those variables."),
      Bool("spec.script.ddp", GG_REF(script.ddp),
           "The command is an unchanged DDP program (docs/ggrun.md). Its process group spans all "
           "workers, it keeps its own checkpoints, and after a fault all its ranks restart."),
      Text("spec.script.archive", GG_REF(script.archive),
           "SHA-256 of an uploaded directory; `ggctl submit --upload` sets it. Each worker unpacks "
           "a copy, in which the script runs and the job's relative paths lie."),
      Choice("spec.script.mismatch", GG_REF(script.mismatch), {"warn", "fail", "ignore"},
             "What happens if workers have different code, samples or versions. warn: an event and "
             "the result name the difference. fail: the job fails, or a joining worker is refused. "
             "ignore: nothing is compared."),
      Text("spec.script.setup", GG_REF(script.setup),
           "A shell command that runs once on each machine before the script, in its directory and "
           "with its variables. It counts towards `workers.start_timeout_seconds`."),
      Words("spec.script.secrets", GG_REF(script.secrets),
            "Names of variables that `ggctl` reads from your environment and gives to the script. "
            "No listing, log or backup shows their values. `--secret` sets this."),
  };
}

}  // namespace gg::internal
