package broker

import (
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func (c *call) createTopics(req *kmsg.CreateTopicsRequest, resp *kmsg.CreateTopicsResponse) {
	for _, rt := range req.Topics {
		t, err := c.newTopic(&rt, req.ValidateOnly)
		r := kmsg.NewCreateTopicsResponseTopic()
		r.Topic, r.ErrorCode, r.ErrorMessage = rt.Topic, code(err), message(err)
		if err == nil {
			r.TopicID, r.NumPartitions, r.ReplicationFactor = t.id, max(int32(len(t.logs)), 1), 1
			for _, e := range describeSettings(topicSettings(), t.settings, nil, false) { // Java's client cannot do without
				r.Configs = append(r.Configs, kmsg.CreateTopicsResponseTopicConfig{Name: e.Name, Value: e.Value, Source: int8(e.Source)})
			}
		}
		resp.Topics = append(resp.Topics, r)
	}
}

func (c *call) newTopic(rt *kmsg.CreateTopicsRequestTopic, dry bool) (*topic, error) {
	if !validName(rt.Topic) {
		return nil, fmt.Errorf("%w: %q: want up to 249 letters, digits, dots, underscores and hyphens", kerr.InvalidTopicException, rt.Topic)
	}
	if c.topic(rt.Topic) != nil {
		return nil, fmt.Errorf("%w: topic %q exists", kerr.TopicAlreadyExists, rt.Topic)
	}
	for _, a := range rt.ReplicaAssignment {
		if len(a.Replicas) != 1 {
			return nil, fmt.Errorf("%w: %d replicas are wanted and there is one broker", kerr.InvalidReplicaAssignment, len(a.Replicas))
		}
	}
	partitions := rt.NumPartitions
	if len(rt.ReplicaAssignment) > 0 {
		partitions = int32(len(rt.ReplicaAssignment))
	} else if rt.ReplicationFactor != -1 && rt.ReplicationFactor != 1 {
		return nil, fmt.Errorf("%w: %d replicas are wanted and there is one broker", kerr.InvalidReplicationFactor, rt.ReplicationFactor)
	}
	if partitions == -1 {
		partitions = max(c.autoCreate, 1)
	}
	if partitions < 1 || partitions > maxPartitions {
		return nil, fmt.Errorf("%w: %d: want 1 to %d", kerr.InvalidPartitions, partitions, maxPartitions)
	}
	own := map[string]*string{}
	for _, e := range rt.Configs {
		own[e.Name] = e.Value
	}
	s, err := settings{}.with(own)
	if err != nil || dry {
		return &topic{}, err
	}
	t, err := c.createTopic(rt.Topic, partitions, s.set)
	return t, errors.Join(err, c.journal.Sync())
}

func (c *call) deleteTopics(req *kmsg.DeleteTopicsRequest, resp *kmsg.DeleteTopicsResponse) {
	wanted := req.Topics
	for _, name := range req.TopicNames {
		rt := kmsg.NewDeleteTopicsRequestTopic()
		rt.Topic = &name
		wanted = append(wanted, rt)
	}
	for _, rt := range wanted {
		t, err := c.topicOf(rt.Topic, rt.TopicID)
		r := kmsg.NewDeleteTopicsResponseTopic()
		r.Topic, r.TopicID = rt.Topic, rt.TopicID
		if err == nil {
			r.Topic, r.TopicID = &t.name, t.id
			err = c.deleteTopic(t)
		}
		r.ErrorCode, r.ErrorMessage = code(err), message(err)
		resp.Topics = append(resp.Topics, r)
	}
}

func (c *call) createPartitions(req *kmsg.CreatePartitionsRequest, resp *kmsg.CreatePartitionsResponse) {
	for _, rt := range req.Topics {
		err := c.addTo(rt.Topic, rt.Count, req.ValidateOnly)
		r := kmsg.NewCreatePartitionsResponseTopic()
		r.Topic, r.ErrorCode, r.ErrorMessage = rt.Topic, code(err), message(err)
		resp.Topics = append(resp.Topics, r)
	}
}

func (c *call) addTo(name string, count int32, dry bool) error {
	t, err := c.topicOf(&name, topicID{})
	if err != nil {
		return err
	}
	if int(count) <= len(t.logs) || count > maxPartitions {
		return fmt.Errorf("%w: topic %q has %d partitions: want more, up to %d", kerr.InvalidPartitions, name, len(t.logs), maxPartitions)
	}
	if dry {
		return nil
	}
	next := *t
	next.logs = append(next.logs[:0:0], t.logs...)
	if err := c.grow(&next, int(count), t); err != nil {
		return err
	}
	return c.journal.Sync()
}

func (c *call) deleteRecords(req *kmsg.DeleteRecordsRequest, resp *kmsg.DeleteRecordsResponse) {
	for _, rt := range req.Topics {
		t, err := c.topicOf(&rt.Topic, topicID{})
		r := kmsg.NewDeleteRecordsResponseTopic()
		r.Topic = rt.Topic
		for _, rp := range rt.Partitions {
			p := kmsg.NewDeleteRecordsResponseTopicPartition()
			p.Partition, p.LowWatermark = rp.Partition, -1
			fault := err
			if fault == nil {
				p.LowWatermark, fault = c.deleteTo(t, rp.Partition, rp.Offset)
			}
			p.ErrorCode = code(fault)
			r.Partitions = append(r.Partitions, p)
		}
		resp.Topics = append(resp.Topics, r)
	}
}

func (c *call) deleteTo(t *topic, p int32, offset int64) (int64, error) {
	l, err := t.log(p)
	if err != nil {
		return -1, err
	}
	if !t.deletes() {
		return -1, kerr.PolicyViolation // as in Kafka: a key's only record may be among them
	}
	end := l.Bounds().End
	if offset == -1 {
		offset = end
	}
	if offset < 0 || offset > end {
		return -1, kerr.OffsetOutOfRange
	}
	start, err := c.deleteBefore(t, p, offset)
	return start, errors.Join(err, c.journal.Sync())
}
