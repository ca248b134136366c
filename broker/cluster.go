package broker

import (
	"encoding/json"
	"errors"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// nodeID is the only node's.
const nodeID = 1

// code is what the protocol sends for an error: anything but Kafka's own errors is a
// fault of the disk.
func code(err error) int16 {
	if err == nil {
		return 0
	}
	if k, ok := errors.AsType[*kerr.Error](err); ok {
		return k.Code
	}
	return kerr.KafkaStorageError.Code
}

func unmarshal(raw json.RawMessage, v any) error { return json.Unmarshal(raw, v) }

func (c *call) apiVersions(_ *kmsg.ApiVersionsRequest, resp *kmsg.ApiVersionsResponse) {
	*resp = *c.versions(resp.Version)
}

func (b *Broker) versions(version int16) *kmsg.ApiVersionsResponse {
	resp := kmsg.NewPtrApiVersionsResponse()
	resp.Version = version
	for _, key := range slices.Sorted(maps.Keys(b.apis)) {
		k := kmsg.NewApiVersionsResponseApiKey()
		k.ApiKey, k.MinVersion, k.MaxVersion = key, b.apis[key].min, b.apis[key].max
		resp.ApiKeys = append(resp.ApiKeys, k)
	}
	// Clients begin transactions implicitly and raise epochs at their ends.
	supported := kmsg.NewApiVersionsResponseSupportedFeature()
	supported.Name, supported.MaxVersion = "transaction.version", 2
	final := kmsg.NewApiVersionsResponseFinalizedFeature()
	final.Name, final.MaxVersionLevel, final.MinVersionLevel = "transaction.version", 2, 2
	resp.SupportedFeatures = append(resp.SupportedFeatures, supported)
	resp.FinalizedFeatures = append(resp.FinalizedFeatures, final)
	resp.FinalizedFeaturesEpoch = 1
	return resp
}

func (c *call) metadata(req *kmsg.MetadataRequest, resp *kmsg.MetadataResponse) {
	node := kmsg.NewMetadataResponseBroker()
	node.NodeID, node.Host, node.Port = nodeID, c.host, c.port
	resp.Brokers = append(resp.Brokers, node)
	resp.ClusterID, resp.ControllerID = &c.cluster, nodeID
	if req.Topics == nil || req.Version == 0 && len(req.Topics) == 0 {
		for _, t := range c.allTopics() {
			resp.Topics = append(resp.Topics, describeTopic(t))
		}
		return
	}
	for _, rt := range req.Topics {
		t, err := c.topicOf(rt.Topic, rt.TopicID)
		if errors.Is(err, kerr.UnknownTopicOrPartition) && c.autoCreate > 0 && (req.AllowAutoTopicCreation || req.Version < 4) {
			t, err = c.createOnFirstUse(*rt.Topic)
		}
		if err == nil {
			resp.Topics = append(resp.Topics, describeTopic(t))
			continue
		}
		missing := kmsg.NewMetadataResponseTopic()
		missing.Topic, missing.TopicID, missing.ErrorCode = rt.Topic, rt.TopicID, code(err)
		if missing.Topic == nil && req.Version < 12 {
			missing.Topic = kmsg.StringPtr("")
		}
		resp.Topics = append(resp.Topics, missing)
	}
}

func describeTopic(t *topic) kmsg.MetadataResponseTopic {
	out := kmsg.NewMetadataResponseTopic()
	out.Topic, out.TopicID = &t.name, t.id
	for p := range t.logs {
		part := kmsg.NewMetadataResponseTopicPartition()
		part.Partition, part.Leader, part.LeaderEpoch = int32(p), nodeID, 0
		part.Replicas, part.ISR = []int32{nodeID}, []int32{nodeID}
		out.Partitions = append(out.Partitions, part)
	}
	return out
}

func (c *call) describeCluster(_ *kmsg.DescribeClusterRequest, resp *kmsg.DescribeClusterResponse) {
	resp.ClusterID, resp.ControllerID = c.cluster, nodeID
	if resp.Version >= 1 {
		resp.EndpointType = 1 // brokers
	}
	node := kmsg.NewDescribeClusterResponseBroker()
	node.NodeID, node.Host, node.Port = nodeID, c.host, c.port
	resp.Brokers = append(resp.Brokers, node)
}

func (c *call) findCoordinator(req *kmsg.FindCoordinatorRequest, resp *kmsg.FindCoordinatorResponse) {
	const ofGroup, ofTransaction = 0, 1
	var fault int16
	if req.CoordinatorType != ofGroup && req.CoordinatorType != ofTransaction {
		fault = kerr.InvalidRequest.Code
	}
	resp.ErrorCode, resp.NodeID, resp.Host, resp.Port = fault, nodeID, c.host, c.port
	for _, key := range req.CoordinatorKeys {
		k := kmsg.NewFindCoordinatorResponseCoordinator()
		k.Key, k.ErrorCode, k.NodeID, k.Host, k.Port = key, fault, nodeID, c.host, c.port
		resp.Coordinators = append(resp.Coordinators, k)
	}
}

func (c *call) describeLogDirs(req *kmsg.DescribeLogDirsRequest, resp *kmsg.DescribeLogDirsResponse) {
	wanted := map[string][]int32{}
	for _, t := range req.Topics {
		wanted[t.Topic] = t.Partitions
	}
	dir := kmsg.NewDescribeLogDirsResponseDir()
	dir.Dir = c.dir
	for _, t := range c.allTopics() {
		parts, ok := wanted[t.name]
		if !ok && req.Topics != nil {
			continue
		}
		dt := kmsg.NewDescribeLogDirsResponseDirTopic()
		dt.Topic = t.name
		for p, l := range t.logs {
			if ok && !slices.Contains(parts, int32(p)) {
				continue
			}
			dp := kmsg.NewDescribeLogDirsResponseDirTopicPartition()
			dp.Partition, dp.Size = int32(p), l.Size()
			dt.Partitions = append(dt.Partitions, dp)
		}
		dir.Topics = append(dir.Topics, dt)
	}
	resp.Dirs = append(resp.Dirs, dir)
}
