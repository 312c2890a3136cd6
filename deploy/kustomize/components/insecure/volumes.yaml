apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: gossipgrad-coordinator
spec:
  template:
    spec:
      containers:
        - name: coordinator
          volumeMounts:
            - {mountPath: /etc/gossipgrad/tls, $patch: delete}
      volumes:
        - {name: tls, $patch: delete}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: gossipgrad-worker
spec:
  template:
    spec:
      containers:
        - name: worker
          volumeMounts:
            - {mountPath: /etc/gossipgrad/tls, $patch: delete}
      volumes:
        - {name: tls, $patch: delete}
