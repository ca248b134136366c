package people

import (
	"context"
	"fmt"
)

// Kafka returns the brokers of the cluster's Kafka connections, as settings. The cluster tells no secrets.
func (c *Cluster) Kafka(ctx context.Context) (map[string]string, error) {
	token, err := c.target.Credential()
	if err != nil {
		return nil, err
	}
	c.mu.Lock()
	client, err := c.as(token)
	c.mu.Unlock()
	if err != nil {
		return nil, err
	}
	all, err := client.Connections(ctx)
	if err != nil {
		return nil, fmt.Errorf("the cluster at %s does not say where Kafka is, so name the brokers with --kafka: %w", c.target.Address, err)
	}
	settings := map[string]string{}
	for _, k := range all.Connections {
		if k.Kind == "kafka" {
			settings["connections.kafka."+k.Name+".bootstrap.servers"] = k.Servers
		}
	}
	return settings, nil
}
