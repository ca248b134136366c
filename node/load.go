package node

import (
	"math"
	"os"
	"runtime"
	"strconv"
	"strings"
)

// machineLoad returns how many processes wait for each processor of this machine, in quarters;
// 0 where that is not known.
func machineLoad() float64 {
	b, err := os.ReadFile("/proc/loadavg")
	if err != nil {
		return 0
	}
	first, _, _ := strings.Cut(string(b), " ")
	load, err := strconv.ParseFloat(first, 64)
	if err != nil {
		return 0
	}
	return math.Round(4*load/float64(runtime.NumCPU())) / 4
}

// loads returns how busy task managers say that they are, by address.
func (c *Cluster) loads() map[string]float64 {
	if c.gossip == nil {
		return nil
	}
	return c.gossip.Loads()
}
