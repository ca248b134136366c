package web

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/weirstream/weir/node"
)

var (
	diskLabels = []string{"node", "role", "folder"}
	diskFree   = declareMetric("weir_node_disk_free_bytes", "Free space on a disk that the node writes to.", diskLabels)
	diskSize   = declareMetric("weir_node_disk_size_bytes", "Size of a disk that the node writes to.", diskLabels)
	nodeSick   = declareMetric("weir_node_sick",
		"1 while the node cannot write to its disks, and otherwise 0. The command weir nodes names the cause.",
		keyLabels)
)

// diskCollector reports on the disks of this job manager and, if it leads, on those of the task managers.
type diskCollector func() []node.NodeDisks

func (diskCollector) Describe(ch chan<- *prometheus.Desc) {
	ch <- diskFree
	ch <- diskSize
	ch <- nodeSick
}

func (c diskCollector) Collect(ch chan<- prometheus.Metric) {
	for _, n := range c() {
		sick := 0.0
		if n.Sick != "" {
			sick = 1
		}
		gauge(ch, nodeSick, sick, n.Node, n.Role)
		for _, d := range n.Disks {
			gauge(ch, diskFree, float64(d.Free), n.Node, n.Role, d.Folder)
			gauge(ch, diskSize, float64(d.Size), n.Node, n.Role, d.Folder)
		}
	}
}
