package bench

import (
	_ "embed" // the peers' figures
	"encoding/json"
	"fmt"
)

//go:embed peers.json
var nexmarkPeers []byte

// A Peer is another engine, with what it did of Nexmark in a separate run on two cores of a Xeon.
type Peer struct {
	Name   string             `json:"name"`
	PerCPU map[string]float64 `json:"events_per_cpu_second"` // by query
}

// NexmarkPeers returns those that figures of Nexmark stand beside.
func NexmarkPeers() (all []Peer, err error) {
	if err := json.Unmarshal(nexmarkPeers, &all); err != nil {
		return nil, fmt.Errorf("bench: figures of the peers: %w", err)
	}
	return all, nil
}
