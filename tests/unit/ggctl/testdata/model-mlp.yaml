apiVersion: gossipgrad.dev/v1
kind: Model
model: mlp
source: "fully connected, widths by options"
checksum: null
input: [3, 8, 8]
classes: 7
batch: 1
parameters: 102407
buffers: 0
multiply_adds: 101888
flops: 203776
activation_bytes: 5660
arena_bytes: 409664
layers:
  - name: flatten
    kind: flatten
    attributes: ""
    output: [1, 192]
    parameters: 0
    multiply_adds: 0
    block: null
  - name: fc1
    kind: linear
    attributes: "512 features"
    output: [1, 512]
    parameters: 98816
    multiply_adds: 98304
    block: fc1
  - name: relu1
    kind: unary
    attributes: relu
    output: [1, 512]
    parameters: 0
    multiply_adds: 0
    block: null
  - name: fc2
    kind: linear
    attributes: "7 features"
    output: [1, 7]
    parameters: 3591
    multiply_adds: 3584
    block: fc2
blocks:
  - name: fc1
    parameters: 98816
  - name: fc2
    parameters: 3591
heads:
  - value: fc2
    loss: softmax-cross-entropy
    label_smoothing: 0.0
    weight: 1.0
    training_only: false
notes: []
