# `helm template` refuses the chart's own certificates. Tests pass this file first, so that a profile can override it.
tls: {enabled: false}
