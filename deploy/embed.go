// Package deploy carries the files of this folder that "sierradb setup" writes, so that an operator needs only the
// program. It is not public API.
package deploy

import _ "embed"

// Unit is the unit for systemd.
//
//go:embed sierradb.service
var Unit string

// Prometheus is the configuration of Prometheus, for the nodes db1, db2 and db3.
//
//go:embed prometheus.yaml
var Prometheus string

// Alerts are the rules for Prometheus.
//
//go:embed alerts.yaml
var Alerts string

// Dashboard is the dashboard for Grafana.
//
//go:embed dashboard.json
var Dashboard string
