// SPDX-License-Identifier: Apache-2.0
//
// JobSpec: everything that a user can say about a training run, as plain values with their defaults.
// The field table (core/spec/schema.h) gives each field its path, unit, range and help text; the job file reader,
// `ggctl explain`, the wire codec and the validation all go by that table. To add a field: add it here, one line in
// the table, one in proto/gossipgrad/v1/job.proto and one in proto/codec.
// Thread-safety: values.
#ifndef GOSSIPGRAD_CORE_SPEC_JOB_SPEC_H_
#define GOSSIPGRAD_CORE_SPEC_JOB_SPEC_H_

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

namespace gg {

struct ModelSpec {
  std::string name = "lenet";           // of the zoo
  std::vector<int64_t> hidden = {512};  // mlp only: widths of the hidden layers
  double dropout = 0.0;  // mlp only: probability of dropping a hidden activation, [0, 1)
  std::string file;  // path of an ONNX file, the same on every worker; takes the place of `name`
  std::string initial = "file";  // file | random: where the network of `file` begins
  std::string
      checksum;  // of `file`, as ChecksumText (core/spec/model_rules.h) has it; "" = not known
  // softmax-cross-entropy | mean-squared-error | binary-cross-entropy
  std::string loss = "softmax-cross-entropy";
  double label_smoothing = 0.0;  // softmax-cross-entropy: share spread over all classes, [0, 1)
  std::string output;            // path of the trained model, written by rank 0; "" = none
  bool upload = true;            // a copy of `output` goes to the coordinator
  bool bare = false;             // `output` lacks the scaling of inputs and outputs
  friend bool operator==(const ModelSpec&, const ModelSpec&) = default;
};

// Sizes are in pixels: one value, or height and width. An empty list leaves the choice to `preset`.
struct TransformSpec {
  std::string preset = "none";                    // none | imagenet | cifar
  std::vector<int64_t> resize = {};               // one value: the shorter side
  std::vector<int64_t> center_crop = {};          // test set; training set without a random crop
  std::vector<int64_t> random_resized_crop = {};  // training set, instead of `resize`
  std::vector<double> crop_scale = {0.08, 1.0};   // its share of the area: least, most
  std::vector<double> crop_ratio = {3.0 / 4, 4.0 / 3};  // its width over height: least, most
  std::vector<int64_t> random_crop = {};                // training set, after `padding`
  std::vector<int64_t> padding = {};                    // one value: black pixels on every side
  std::string flip = "auto";  // auto (as the preset) | none | horizontal | vertical | both
  std::vector<double> color_jitter = {};  // brightness, contrast, saturation and optionally hue
  bool grayscale = false;                 // one channel instead of three
  friend bool operator==(const TransformSpec&, const TransformSpec&) = default;
};

struct DataSpec {
  // auto | image-folder | webdataset | npy | csv | parquet | idx | cifar10 | cifar100 | synthetic
  std::string format = "idx";
  std::string path;       // directory, file or URL, with brace ranges (not for synthetic)
  std::string test_path;  // image-folder, webdataset: the test split, if it is not under `path`
  double holdout = 0.1;   // share of the samples that is the test split where the data has none
  std::vector<double> mean = {0.0};    // subtracted from inputs; one value, or one per channel
  std::vector<double> stddev = {1.0};  // divides afterwards; > 0; likewise
  std::string task = "auto";  // auto | classes | numbers | labels: what a sample's answer is
  std::string label_separator = "auto";     // auto | none | the text between the labels of one cell
  std::vector<double> target_mean = {0.0};  // subtracted from float targets; one value, or one each
  std::vector<double> target_stddev = {1.0};  // divides afterwards; > 0; likewise
  std::string exchange = "ring";  // ring | epoch | none: when samples travel to the next worker
  int64_t limit_train = 0;        // use only N training samples; 0 = all
  int64_t limit_test = 0;         // use only N test samples; 0 = all
  std::string subset = "auto";    // auto | first | stratified: which samples a limit keeps
  int64_t classes = 10;       // labels are 0 .. classes-1 (idx, synthetic; other formats know it)
  int64_t memory_mib = 0;     // for the records of a worker's shard; 0 = by the worker's memory
  int64_t cache_mib = 10240;  // disk space for shards that were fetched over HTTP
  int64_t threads = 0;        // that decode a worker's samples; 0 = by the device
  std::string bad_records = "fail";  // fail | skip
  int64_t max_bad_records = 100;     // skip only: a worker that meets more fails the job
  std::string encoding = {};  // of a table's text, for iconv; "" = UTF-8, or by its byte-order mark
  std::vector<std::string> answer_columns = {};   // of a table; a #COLUMN in `path` wins
  std::vector<std::string> ignored_columns = {};  // of a table of numbers: they are no inputs
  std::string split_column = {};                  // of a table of images: its flags or numbers
  TransformSpec transform = {};
  // synthetic only
  std::vector<int64_t> shape = {1, 28, 28};  // channels, height, width
  int64_t train_samples = 4096;
  int64_t test_samples = 1024;
  friend bool operator==(const DataSpec&, const DataSpec&) = default;
};

struct OptimizerSpec {
  std::string name = "sgd";         // sgd | sgd-pytorch | adam | adamw | lars | lamb
  double momentum = 0.9;            // sgd, sgd-pytorch, lars: [0, 1)
  double weight_decay = 0.0;        // coefficient, >= 0
  bool nesterov = false;            // sgd, sgd-pytorch: the step looks ahead along the momentum
  double beta1 = 0.9;               // adam, adamw, lamb: kept of the first moment, [0, 1)
  double beta2 = 0.999;             // adam, adamw, lamb: kept of the second moment, [0, 1)
  double epsilon = 1e-8;            // adam, adamw, lamb: added to the root of the second moment
  double trust_coefficient = 1e-3;  // lars: length of a step over that of the weights
  double clip_norm = 0.0;           // bound of the norm of a worker's gradient; 0 = none
  double clip_value = 0.0;          // bound of the size of each value of it; 0 = none
  std::map<std::string, double> weight_decays = {};  // by patterns of parameter names
  std::map<std::string, double> rate_factors = {};   // by patterns of parameter names
  friend bool operator==(const OptimizerSpec&, const OptimizerSpec&) = default;
};

struct LearningRateSpec {
  double base = 0.01;
  // constant | step | multi-step | exponential | inverse | poly | cosine
  std::string policy = "cosine";
  double gamma = 0.1;                    // step, multi-step, exponential, inverse
  double step_epochs = 10;               // step: epochs between drops
  std::vector<int64_t> milestones = {};  // multi-step: epochs at which the rate drops
  double power = 1.0;                    // poly, inverse: exponent
  double floor = 0.0;                    // cosine: share of the full rate that is left at the end
  double warmup_epochs = 0;              // linear ramp from base/steps to the full rate
  std::string scaling = "none";  // none | linear | sqrt: factor on `base` for the number of workers
  double max_scaled = 0.0;       // upper bound of the scaled rate; 0 = no bound
  friend bool operator==(const LearningRateSpec&, const LearningRateSpec&) = default;
};

struct ExchangeSpec {
  std::string algorithm = "gossip-grad";  // a row of algorithms.h
  // dissemination | hypercube | ring | exponential | random | hierarchical | graph
  std::string schedule = "dissemination";
  std::string graph_file;             // graph only: path of the same file on every worker
  std::string topology = "host";      // hierarchical only: workers with equal labels form a group
  bool rotate = true;                 // a new seeded permutation of ranks every ceil(log2 p) steps
  std::string payload = "weights";    // gradients | weights | weights-momentum
  std::string overlap = "layerwise";  // none | layerwise | step
  int64_t average_every = 0;          // exact average over all workers every N steps; 0 = never
  double deadline_seconds =
      5.0;  // how long a step waits for its partner at most before it goes on without it
  bool adaptive_deadline = true;  // samples go by speed, and a worker that only slows is set aside
  int64_t period = 0;  // steps between averages of methods that have a period; 0 = the method's own
  double local_from_epoch = 0;      // local-sgd: average after every step before this epoch
  std::string collective = "auto";  // auto | ring | halving-doubling | recursive-doubling
  double collective_seconds = 60;   // how long a collective waits for everybody before the job ends
  int64_t bucket_bytes = 1 << 20;   // adjacent layers are sent together up to this size
  bool final_average = true;        // close with an exact average of all replicas
  std::string encoding = "fp32";    // fp32 | bf16 | fp16 | int8 | topk: how floats travel
  double topk_share = 0.01;         // topk only: share of the values that travel, (0, 1]
  double push_probability = 0.1;    // gosgd: of a push after a step, (0, 1]
  double elastic_beta = 0.9;        // easgd: moving rate of the centre for all workers together
  bool asynchronous = true;         // easgd: nobody waits for the others
  int64_t staleness_bound = 0;      // steps a message may be old; 0 = the method's own
  double norm_limit =
      100;  // refuse received weights of more than this times the own norm; 0 = no limit
  int64_t quarantine_after = 3;  // refused messages in a row before a peer is left out; 0 = never
  bool proportional_batches = false;  // cocod: batches by the measured speed of the workers
  int64_t fragments = 1;              // parts of the model, of which one travels at a time
  std::string tune = "none";          // none | auto: the coordinator fits the exchange to the links
  double max_loss_gap = 0.05;  // nats above all-reduce, at most, for a setting that `tune` chooses
  std::string outer_optimizer = "none";  // none | nesterov | heavy-ball: behind each average
  double outer_learning_rate = 0.7;
  double outer_momentum = 0.9;
  int64_t group_size = 0;  // hybrid: workers that split the linear layers; 0 = by the formula
  int64_t partners = 0;    // gossip-grad: of one exchange, in turn; 0 = as in ExchangePlan
  // The part of JobSpec::chosen that travels with this section: names of kTunableFields.
  std::set<std::string> fixed = {};
  friend bool operator==(const ExchangeSpec&, const ExchangeSpec&) = default;
};

// How one view of a job departs from its spec, as the coordinator has decided from what the workers
// measure. Empty values leave the job's. coordinator/state/tuning/README.md#tuning.
struct ExchangeTuning {
  static constexpr int64_t kFullShare = 1024;
  // By rank, 1 .. kFullShare: the speeds by which a step's samples are divided (core/shares.h).
  // Empty: equal ones.
  std::vector<int64_t> shares = {};
  std::string overlap = {};
  std::string encoding = {};
  int64_t fragments = 0;
  int64_t period = 0;
  bool ring_paused = false;  // samples stay with their workers
  int64_t partners = 0;
  std::string algorithm = {};
  std::string payload = {};
  friend bool operator==(const ExchangeTuning&, const ExchangeTuning&) = default;
};

struct TrainSpec {
  int64_t epochs = 5;
  int64_t max_steps = 0;    // stop after N steps; 0 = by epochs alone
  int64_t batch_size = 64;  // samples per worker and step
  uint64_t seed = 1;
  int64_t evaluate_every_epochs = 1;  // 0 = only at the end
  bool deterministic = false;         // fixed kernels instead of the fastest by timing
  std::string precision = "fp32";     // fp32 | tf32 | bf16 | fp16: of activations and products
  double loss_scale = 0;              // fp16: of the loss's gradient; 0 = found while training
  bool cuda_graphs = false;           // device cuda: a step is launched in few pieces
  bool keep_best = false;             // the result is the epoch that did best on the test set
  friend bool operator==(const TrainSpec&, const TrainSpec&) = default;
};

struct WorkersSpec {
  int64_t min = 1;
  int64_t max = 1;
  int64_t threads = 0;             // compute threads of one worker; 0 = its share of the CPU quota
  std::string device = "auto";     // auto | reference | onednn | cuda
  std::string transport = "auto";  // auto | rdma | grpc
  double start_timeout_seconds = 60;  // from assignment to all workers being prepared
  std::string lost = "continue";      // continue | fail: the job without one of its workers
  int64_t min_left = 1;               // continue only: it restarts or fails when fewer are left
  std::string stragglers = "report";  // report | evict: who is slow for long
  double straggler_factor = 3;        // times the median step of the others, > 1
  std::string partition =
      "continue";          // continue | pause-minority: without the coordinator and most partners
  double max_seconds = 0;  // for which the job may hold workers; 0 = no limit
  bool dedicated = false;  // it takes only workers that were started for it
  friend bool operator==(const WorkersSpec&, const WorkersSpec&) = default;
};

struct CheckpointSpec {
  std::string folder;        // where they are written, by each worker; "" = none
  int64_t every_epochs = 1;  // 0 = not at the end of epochs
  int64_t every_steps = 0;   // 0 = at the end of epochs alone
  int64_t keep = 3;          // the newest
  std::string resume_from;   // folder of checkpoints that the job begins with; "" = anew
  int64_t restarts = 3;  // times that the job begins again from its newest when workers are gone
  int64_t replicas = 0;  // workers that write theirs; 0 = all
  bool upload = false;   // one replica of each goes to the coordinator
  double wait_seconds = 300;        // for a worker that has the newest
  std::string resume_job = {};      // id of the job whose uploads fill resume_from; "" = none
  double save_wait_seconds = 1800;  // for the next checkpoint, by a stop that can wait
  double time_share = 0;            // of the job's time, for checkpoints by the clock; 0 = none
  friend bool operator==(const CheckpointSpec&, const CheckpointSpec&) = default;
};

// A program of the user's that takes the place of model, data and optimizer.
struct ScriptSpec {
  std::vector<std::string> command =
      {};                 // program and arguments, without a shell; empty = no script
  std::string directory;  // where it runs; "" = where the worker does
  std::map<std::string, std::string> env = {};  // added to its environment
  double step_timeout_seconds = 1800;           // it counts as hung after so long without a request
  int64_t processes = 0;          // that each worker starts, as torchrun does; 0 = just the command
  bool ddp = false;               // an unchanged DDP program, whose process group spans the workers
  std::string archive = {};       // SHA-256 of the uploaded directory that it runs in; "" = none
  std::string mismatch = "fail";  // fail | warn | ignore
  std::string setup = {};         // a shell command that runs once on each machine; "" = none
  std::vector<std::string> secrets = {};  // names of variables whose values travel beside the spec
  friend bool operator==(const ScriptSpec&, const ScriptSpec&) = default;
};

struct JobSpec {
  std::string name;  // metadata.name: DNS label
  std::map<std::string, std::string> labels;
  ModelSpec model;
  DataSpec data;
  OptimizerSpec optimizer;
  LearningRateSpec learning_rate;
  ExchangeSpec exchange;
  TrainSpec train;
  WorkersSpec workers;
  CheckpointSpec checkpoint;
  ScriptSpec script = {};
  // Paths of the fields that the author set. Use it through core/spec/choices.h.
  std::set<std::string> chosen = {};
  bool runs_script() const { return !script.command.empty(); }
  friend bool operator==(const JobSpec&, const JobSpec&) = default;
};

}  // namespace gg

#endif  // GOSSIPGRAD_CORE_SPEC_JOB_SPEC_H_
