name: Bug report
description: A job fails, hangs, is slow or gives a wrong result. For a vulnerability, follow SECURITY.md instead.
labels: [bug]
body:
  - type: textarea
    id: problem
    attributes:
      label: What happened, and what did you expect?
      description: Include the whole error message.
    validations:
      required: true
  - type: textarea
    id: steps
    attributes:
      label: How can we reproduce it?
      description: Give the commands, the job file or a short script, and the number of workers.
    validations:
      required: true
  - type: textarea
    id: versions
    attributes:
      label: Versions and hardware
      description: Paste the output of `ggctl version -o wide`. For a script, add the versions of torch and your framework.
    validations:
      required: true
  - type: textarea
    id: bundle
    attributes:
      label: Diagnostics
      description: >-
        Attach the file that `ggctl debug bundle` writes. If you suspect a GPU or a link, also attach the report of
        `ggctl doctor --self-test`. Read them first: they hold host names, addresses and paths, and the bundle of a
        script job holds its command, `script.env` and recent output.
