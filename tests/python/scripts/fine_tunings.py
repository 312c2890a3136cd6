# SPDX-License-Identifier: Apache-2.0
"""TRL's trainers under FSDP2 on a small Llama, with no call of gossipgrad: OUT METHOD:SEED...

Rank 0 writes each run's result, the bytes that its machine has sent, and what was printed.
"""

import contextlib
import functools
import io
import json
import sys
from pathlib import Path
from pydoc_data.topics import topics

import datasets
import peft
import tokenizers
import torch
import transformers
import trl

OUT = Path(sys.argv[1])
STEPS = 60
TEXT = " ".join(" ".join(topics.values()).split()).encode("ascii", "ignore").decode()
ROWS = [TEXT[at : at + 24] for at in range(0, 24 * 512, 24)]


def tokenizer():
    characters = tokenizers.Tokenizer(tokenizers.models.BPE({chr(code): code for code in range(128)}, []))
    characters.decoder = tokenizers.decoders.Fuse()
    return transformers.PreTrainedTokenizerFast(tokenizer_object=characters, pad_token="\0", eos_token="\2")


@functools.cache
def base_model(width=128):
    """Returns the directory of a model that is the same for every seed."""
    directory = OUT.with_name(f"llama-{width}")
    torch.manual_seed(0)
    sizes = {"hidden_size": width, "intermediate_size": 2 * width, "num_hidden_layers": 2, "num_attention_heads": 4}
    transformers.LlamaForCausalLM(transformers.LlamaConfig(vocab_size=128, **sizes)).save_pretrained(directory)
    torch.distributed.barrier()
    return str(directory)


def qlora(common):
    quantization = transformers.BitsAndBytesConfig(
        load_in_4bit=True, bnb_4bit_quant_type="nf4", bnb_4bit_quant_storage=torch.float32
    )
    # Beside a narrower model in four bits, TRL's own collectives on its metrics would weigh.
    model = transformers.AutoModelForCausalLM.from_pretrained(base_model(384), quantization_config=quantization)
    torch.manual_seed(common["seed"])
    arguments = trl.SFTConfig(learning_rate=1e-3, **common)
    adapter = peft.LoraConfig(r=16, task_type="CAUSAL_LM")
    data = datasets.Dataset.from_dict({"text": ROWS})
    return trl.SFTTrainer(model, arguments, train_dataset=data, processing_class=tokenizer(), peft_config=adapter)


def dpo(common):
    pairs = [{"prompt": row[:8], "chosen": row[8:], "rejected": row[:7:-1]} for row in ROWS]
    arguments = trl.DPOConfig(learning_rate=1e-4, **common)
    data = datasets.Dataset.from_list(pairs)
    return trl.DPOTrainer(base_model(), args=arguments, train_dataset=data, processing_class=tokenizer())


def grpo(common):
    def letters(completions, **_):
        return [float(sum(map(str.isalpha, each))) for each in completions]

    arguments = trl.GRPOConfig(learning_rate=2e-4, num_generations=4, max_completion_length=6, **common)
    data = datasets.Dataset.from_dict({"prompt": [row[:4] for row in ROWS]})
    return trl.GRPOTrainer(base_model(), letters, arguments, train_dataset=data, processing_class=tokenizer())


def sent_bytes():
    return int(Path("/sys/class/net/eth0/statistics/tx_bytes").read_text())


def fine_tune(method, seed):
    common = {"output_dir": str(OUT.with_name("output")), "use_cpu": True, "bf16": False, "seed": int(seed)}
    common |= {"fsdp": True, "fsdp_config": {"version": 2}, "activation_checkpointing": False, "save_strategy": "no"}
    common |= {"max_steps": STEPS, "logging_steps": STEPS // 2, "per_device_train_batch_size": 4, "disable_tqdm": True}
    trainer = globals()[method](common)
    before = sent_bytes()
    with contextlib.redirect_stderr(io.StringIO()) as said:
        trainer.train()
    first, last = (each.get("reward", each["loss"]) for each in trainer.state.log_history[:2])
    return {"first": first, "last": last, "bytes": sent_bytes() - before, "said": said.getvalue()}


torch.distributed.init_process_group("gloo")
results = {name: fine_tune(*name.split(":")) for name in sys.argv[2:]}
if torch.distributed.get_rank() == 0:
    OUT.write_text(json.dumps(results))
torch.distributed.barrier()
torch.distributed.destroy_process_group()
