package web

import (
	"context"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/weirstream/weir/cluster"
	"github.com/weirstream/weir/node"
)

var (
	keyLabels         = []string{"node", "role"}
	certificateExpiry = declareMetric("weir_node_certificate_expiry_seconds", "When the node's TLS certificate expires, in seconds since 1970.", keyLabels)
	authorityExpiry   = declareMetric("weir_node_ca_expiry_seconds", "When the certificate authority that signed the node's certificate expires, in seconds since 1970.", keyLabels)
	keysRejected      = declareMetric("weir_node_key_reload_failed", "1 while the node's certificate or secret files are invalid, so that it uses their previous content.", keyLabels)
)

// nodeKeys is node.JobManager.NodeKeys, or the same for a cluster of one process if jm is nil.
func nodeKeys(ctx context.Context, jm *node.JobManager, keys *cluster.Keys, all bool) []cluster.NodeKeys {
	if jm != nil {
		return jm.NodeKeys(ctx, all)
	}
	if keys == nil {
		return nil
	}
	return []cluster.NodeKeys{{Node: onlyNode, Role: cluster.JobManagerRole, KeyStatus: keys.Status()}}
}

// keyCollector reports on the keys of this job manager and, if it leads, on those of the task managers.
type keyCollector struct {
	jm   *node.JobManager // nil in a cluster of one process
	keys *cluster.Keys
}

func (keyCollector) Describe(ch chan<- *prometheus.Desc) {
	ch <- certificateExpiry
	ch <- authorityExpiry
	ch <- keysRejected
}

func (c keyCollector) Collect(ch chan<- prometheus.Metric) {
	for _, n := range nodeKeys(context.Background(), c.jm, c.keys, false) {
		if n.Error != "" {
			continue
		}
		failed := 0.0
		if n.Problem != "" {
			failed = 1
		}
		gauge(ch, keysRejected, failed, n.Node, n.Role)
		if n.Certificate.Fingerprint != "" {
			gauge(ch, certificateExpiry, float64(n.Certificate.Expires.Unix()), n.Node, n.Role)
			gauge(ch, authorityExpiry, float64(n.Issuer.Expires.Unix()), n.Node, n.Role)
		}
	}
}
