// SPDX-License-Identifier: Apache-2.0
// The part of the field table about the run and its workers: data only.
#include <vector>

#include "core/spec/schema_fields.h"
#include "core/spec/schema_table.h"

namespace gg::internal {

std::vector<Field> ClusterFields() {
  return {
      Choice(
          "spec.exchange.algorithm", GG_REF(exchange.algorithm),
          {"gossip-grad", "allreduce", "allreduce-layerwise", "reduce-scatter", "periodic-average",
           "local-sgd", "cocod", "d-psgd", "ad-psgd", "sgp", "gosgd", "easgd", "none"},
          "How workers agree. gossip-grad: each step, each worker exchanges with one partner. "
          "allreduce: every step uses the mean gradient of all; allreduce-layerwise: the same, "
          "layer by layer during back-propagation. reduce-scatter: each worker updates a strip of "
          "the weights and sends it to all. periodic-average, local-sgd: models are averaged after "
          "some steps (`period`). cocod: the same while the next steps run. d-psgd: each step, the "
          "mean with both neighbours of a ring. sgp: each step, half of the model is pushed to one "
          "partner. ad-psgd: pairs average when both are ready. gosgd: a model is pushed to a "
          "random worker now and then. easgd: after some steps (`period`), model and a common "
          "centre pull at each other. none: workers train alone and are averaged once at the end."),
      Choice(
          "spec.exchange.schedule", GG_REF(exchange.schedule),
          {"dissemination", "hypercube", "ring", "exponential", "random", "hierarchical", "graph"},
          "Who meets whom. dissemination: any number of workers. hypercube: powers of two, "
          "partners swap. ring: the next worker. exponential: the worker 2^k further on. "
          "random: new pairs each step. hierarchical: all workers of a group (`topology`) in every "
          "step, and one of another group; not for sgp. graph: what `graph_file` says."),
      Text("spec.exchange.graph_file", GG_REF(exchange.graph_file),
           "Path of the graph (docs/formats/graph.md), the same on every worker."),
      Text("spec.exchange.topology", GG_REF(exchange.topology),
           "Workers with the same label of this name form a group. host is the name of a worker's "
           "host; others are given by gg-worker --topology."),
      Bool("spec.exchange.rotate", GG_REF(exchange.rotate),
           "Draw a new permutation of the workers every round (ceil(log2 p) steps in most "
           "schedules), so that everybody meets everybody."),
      Choice("spec.exchange.payload", GG_REF(exchange.payload),
             {"gradients", "weights", "weights-momentum"},
             "What is sent. gradients alone lets the models drift apart: use it together with "
             "`average_every`. local-sgd averages weights or weights-momentum; d-psgd, sgp, gosgd, "
             "ad-psgd and easgd need weights; the others send what their rule says."),
      Choice("spec.exchange.overlap", GG_REF(exchange.overlap), {"none", "layerwise", "step"},
             "What the exchange hides behind. none: after the step. layerwise: a layer is sent as "
             "soon as it is ready and waited for where it is next needed. step: the partner's "
             "state arrives one step later. For sgp layerwise is the same as none."),
      Int("spec.exchange.average_every", GG_REF(exchange.average_every), "steps",
          From(0, kMaxCount), "An exact average over all workers every N steps. 0 = never."),
      Float("spec.exchange.deadline_seconds", GG_REF(exchange.deadline_seconds), "seconds",
            From(0.001, 3600),
            "How long a step waits for its partner at most before it goes on without it."),
      Bool("spec.exchange.adaptive_deadline", GG_REF(exchange.adaptive_deadline),
           "Wait less than `deadline_seconds` where partners have come sooner so far, so that a "
           "slow one does not slow down the others."),
      Int("spec.exchange.bucket_bytes", GG_REF(exchange.bucket_bytes), "bytes", From(0, 1 << 30),
          "Adjacent layers are sent together up to this size. 0 = each layer on its own."),
      Int("spec.exchange.period", GG_REF(exchange.period), "steps", From(0, kMaxCount),
          "Steps from one average to the next. 0 = the method's own number: ceil(log2 p) for "
          "periodic-average, 8 for local-sgd, 5 for cocod, 4 for easgd."),
      Float("spec.exchange.local_from_epoch", GG_REF(exchange.local_from_epoch), "epochs",
            From(0, 1e6),
            "Averages after every step before this epoch (post-local SGD). 0 = never."),
      Choice(
          "spec.exchange.collective", GG_REF(exchange.collective),
          {"auto", "ring", "halving-doubling", "recursive-doubling"},
          "How sums over all workers, or over those of a group, travel. auto: by the size of the "
          "vector. `average_every` and `final_average` always use the ring."),
      Float("spec.exchange.collective_seconds", GG_REF(exchange.collective_seconds), "seconds",
            From(0.001, 86400),
            "How long a step waits for all other workers, where the algorithm needs all of them, "
            "before the job ends."),
      Choice("spec.exchange.encoding", GG_REF(exchange.encoding),
             {"fp32", "bf16", "fp16", "int8", "topk"},
             "How values travel. bf16, fp16: half the bytes. int8: a quarter, blocks with a common "
             "exponent and stochastic rounding. topk: the largest gradients and where they are; "
             "the rest is added to the next ones."),
      Float("spec.exchange.topk_share", GG_REF(exchange.topk_share), "", Above(0, 1),
            "Share of the values that travel."),
      Float("spec.exchange.push_probability", GG_REF(exchange.push_probability), "", Above(0, 1),
            "Probability that a worker pushes its model after a step."),
      Float("spec.exchange.elastic_beta", GG_REF(exchange.elastic_beta), "", Above(0, 1),
            "Moving rate of the centre towards all workers together; each pulls with this share "
            "divided by the number of workers."),
      Bool("spec.exchange.asynchronous", GG_REF(exchange.asynchronous),
           "Nobody waits for the others."),
      Int("spec.exchange.staleness_bound", GG_REF(exchange.staleness_bound), "steps",
          From(0, kMaxCount),
          "How many steps old a message may be: sgp waits for it then, the others refuse it. 0 = 1 "
          "for sgp, no bound for the others."),
      Float("spec.exchange.norm_limit", GG_REF(exchange.norm_limit), "", From(0, 1e12),
            "Received weights whose norm is more than this times the own norm are refused. 0 = no "
            "limit."),
      Int("spec.exchange.quarantine_after", GG_REF(exchange.quarantine_after), "messages",
          From(0, kMaxCount),
          "So many refused messages of a worker in a row, and what it sends is left out for a "
          "while. 0 = never."),
      Bool(
          "spec.exchange.proportional_batches", GG_REF(exchange.proportional_batches),
          "Batches in proportion to the measured speed of the workers, `train.batch_size` on the "
          "average: all finish a step together. Speeds are measured anew by each run, which is why "
          "two runs differ. Needs `data.exchange` none."),
      Bool("spec.exchange.final_average", GG_REF(exchange.final_average),
           "Close with an exact average of all replicas; that average is the result."),

      Int("spec.train.epochs", GG_REF(train.epochs), "epochs", From(1, 1000000),
          "Passes over the training set."),
      Int("spec.train.max_steps", GG_REF(train.max_steps), "steps", From(0, kMaxCount),
          "Stop after N steps, even within an epoch. 0 = by epochs alone."),
      Int("spec.train.batch_size", GG_REF(train.batch_size), "samples", From(1, 1 << 20),
          "Samples per worker and step."),
      Uint("spec.train.seed", GG_REF(train.seed),
           "Start of every random choice: weights, order of samples, partners."),
      Int("spec.train.evaluate_every_epochs", GG_REF(train.evaluate_every_epochs), "epochs",
          From(0, 1000000), "Score the test set every N epochs. 0 = only at the end."),
      Bool("spec.train.deterministic", GG_REF(train.deterministic),
           "Take fixed kernels. Otherwise the fastest are timed when the network is built, and "
           "kept in the worker's cache folder: two runs compute the same bits as long as they find "
           "the same choices there. With fixed kernels they do so too on another machine with the "
           "same processor, or with no such folder. Either way the number of threads must be the "
           "same."),
      Choice(
          "spec.train.precision", GG_REF(train.precision), {"fp32", "tf32", "bf16", "fp16"},
          "What layers compute in. bf16, fp16: activations, their gradients and what is multiplied "
          "have 16 bits; weights, their gradients, the optimizer's state, sums and statistics "
          "stay fp32, and so does what workers exchange (`exchange.encoding`). tf32: everything is "
          "fp32, but factors of products have three decimal digits. bf16 needs device "
          "cuda, or onednn and a processor that multiplies it; tf32 and fp16 need device cuda."),
      Float("spec.train.loss_scale", GG_REF(train.loss_scale), "", From(0, 1 << 24),
            "Factor on the gradient of the loss, which keeps small gradients from being 0 in fp16; "
            "they are divided by it before they are used or exchanged. 0 = found while training: "
            "65536 at first, doubled after 2000 steps without an overflow, halved after a step "
            "with one. What has overflowed is not used. Used by precision fp16 only."),
      Bool("spec.train.cuda_graphs", GG_REF(train.cuda_graphs),
           "Record what a step launches on the GPU, and launch it as a few CUDA graphs from then "
           "on: the same bits with less work for the host, which pays for networks of many small "
           "layers. Used by device cuda only."),

      Int("spec.workers.min", GG_REF(workers.min), "workers", From(1, 4096),
          "The job waits until it can have this many workers."),
      Int("spec.workers.max", GG_REF(workers.max), "workers", From(1, 4096),
          "It takes up to this many if they are free, also while it runs. It waits a moment for "
          "more to come before it starts with fewer. `ggctl local run` always starts this many."),
      Int("spec.workers.threads", GG_REF(workers.threads), "threads", From(0, 1024),
          "Compute threads of one worker. 0 = as many as the worker was started with: all cores it "
          "may use, in `ggctl local run` its share of them."),
      Choice("spec.workers.device", GG_REF(workers.device), {"auto", "reference", "onednn", "cuda"},
             "What computes. auto: what the worker was started with, by default the fastest of the "
             "processor. reference: plain loops, slow, for comparison. onednn: the oneDNN library. "
             "cuda: the first NVIDIA GPU that the worker sees."),
      Choice("spec.workers.transport", GG_REF(workers.transport), {"auto", "rdma", "grpc"},
             "What the exchange runs over. auto: RDMA between workers that both have it, else gRPC "
             "(HTTP/2 over TCP). rdma: RDMA alone; the job ends, with the reason, where two of its "
             "workers cannot use it. grpc: gRPC alone."),
      Float("spec.workers.start_timeout_seconds", GG_REF(workers.start_timeout_seconds), "seconds",
            From(0.1, 86400),
            "Time from the choice of workers until all of them have loaded data and built the "
            "network."),
      Choice(
          "spec.workers.lost", GG_REF(workers.lost), {"continue", "fail"},
          "What becomes of the job when one of its workers is gone. continue: the others go on and "
          "read its samples. fail: the job ends."),
      Int("spec.workers.min_left", GG_REF(workers.min_left), "workers", From(1, 4096),
          "The job fails when fewer are left. Used by lost: continue only."),
      Choice(
          "spec.workers.stragglers", GG_REF(workers.stragglers), {"report", "evict"},
          "What becomes of a worker that stays slower than the others. report: an event says so, "
          "and why. evict: the others go on without it; it may come back after a while."),
      Float("spec.workers.straggler_factor", GG_REF(workers.straggler_factor), "", Above(1, 1e6),
            "A worker is slow when its steps take this many times as long as the median."),
      Choice("spec.workers.partition", GG_REF(workers.partition), {"continue", "pause-minority"},
             "What workers do that are cut off from the coordinator and from most of the others. "
             "continue: they train on among themselves, and what they have learned is merged "
             "later. pause-minority: they wait."),

      Text("spec.checkpoint.folder", GG_REF(checkpoint.folder),
           "Folder for checkpoints, on each worker's machine or shared by all. A relative path "
           "counts from the folder of the job file. Empty = none are written."),
      Int("spec.checkpoint.every_epochs", GG_REF(checkpoint.every_epochs), "epochs",
          From(0, 1000000), "A checkpoint after every N epochs. 0 = not at the end of epochs."),
      Int("spec.checkpoint.every_steps", GG_REF(checkpoint.every_steps), "steps",
          From(0, kMaxCount),
          "A checkpoint after every N steps as well. 0 = at the end of epochs alone."),
      Int("spec.checkpoint.keep", GG_REF(checkpoint.keep), "checkpoints", From(2, 1000000),
          "How many are kept; older ones are deleted. At least 2: the newest may not be whole when "
          "the power goes."),
      Text("spec.checkpoint.resume_from", GG_REF(checkpoint.resume_from),
           "Folder with checkpoints of an earlier run, whose newest sound one this job begins "
           "with. A relative path counts from the folder of the job file. Empty = the job begins "
           "anew."),
      Int("spec.checkpoint.restarts", GG_REF(checkpoint.restarts), "", From(0, 1000000),
          "How many times in a row, without a new checkpoint in between, the job begins again from "
          "its newest one when too few workers are left. Used with `folder` only."),
  };
}

}  // namespace gg::internal
