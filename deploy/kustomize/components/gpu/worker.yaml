apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: gossipgrad-worker
spec:
  template:
    spec:
      tolerations:
        - {key: nvidia.com/gpu, operator: Exists, effect: NoSchedule}
      containers:
        - name: worker
          image: localhost/gossipgrad/gossipgrad:0.7.0-cuda
          env:
            - {name: NVIDIA_DRIVER_CAPABILITIES, value: "compute,utility"}
          resources:
            requests: {nvidia.com/gpu: 1}
            limits: {nvidia.com/gpu: 1}
