package broker

import "github.com/twmb/franz-go/pkg/kmsg"

// An api serves one kind of request in some versions. serve fills the response; what
// it returns, if anything, waits until the response is complete.
type api struct {
	min, max int16
	serve    func(c *call, req kmsg.Request, resp kmsg.Response) (wait func())
}

func now[Q kmsg.Request, R kmsg.Response](minimum, maximum int16, serve func(*call, Q, R)) api {
	return api{minimum, maximum, func(c *call, req kmsg.Request, resp kmsg.Response) func() {
		serve(c, req.(Q), resp.(R))
		return nil
	}}
}

func later[Q kmsg.Request, R kmsg.Response](minimum, maximum int16, serve func(*call, Q, R) func()) api {
	return api{minimum, maximum, func(c *call, req kmsg.Request, resp kmsg.Response) func() {
		return serve(c, req.(Q), resp.(R))
	}}
}

// apis is what the broker serves. Versions end where names give way to topic ids that
// clients of one node gain nothing from, and where brokers speak to each other.
func apis() map[int16]api {
	return map[int16]api{
		int16(kmsg.Produce):                 later(3, 13, (*call).produce),
		int16(kmsg.Fetch):                   later(4, 18, (*call).fetch),
		int16(kmsg.ListOffsets):             now(1, 10, (*call).listOffsets),
		int16(kmsg.Metadata):                now(0, 13, (*call).metadata),
		int16(kmsg.OffsetCommit):            later(0, 9, (*call).commitOffsets),
		int16(kmsg.OffsetFetch):             now(0, 9, (*call).fetchOffsets),
		int16(kmsg.FindCoordinator):         now(0, 6, (*call).findCoordinator),
		int16(kmsg.JoinGroup):               later(0, 9, (*call).joinGroup),
		int16(kmsg.Heartbeat):               now(0, 4, (*call).heartbeat),
		int16(kmsg.LeaveGroup):              now(0, 5, (*call).leaveGroup),
		int16(kmsg.SyncGroup):               later(0, 5, (*call).syncGroup),
		int16(kmsg.DescribeGroups):          now(0, 6, (*call).describeGroups),
		int16(kmsg.ListGroups):              now(0, 5, (*call).listGroups),
		int16(kmsg.ApiVersions):             now(0, 4, (*call).apiVersions),
		int16(kmsg.CreateTopics):            now(0, 7, (*call).createTopics),
		int16(kmsg.DeleteTopics):            now(0, 6, (*call).deleteTopics),
		int16(kmsg.DeleteRecords):           now(0, 2, (*call).deleteRecords),
		int16(kmsg.InitProducerID):          now(0, 5, (*call).initProducerID),
		int16(kmsg.OffsetForLeaderEpoch):    now(0, 4, (*call).offsetForLeaderEpoch),
		int16(kmsg.AddPartitionsToTxn):      now(0, 3, (*call).addPartitions),
		int16(kmsg.AddOffsetsToTxn):         now(0, 4, (*call).addOffsets),
		int16(kmsg.EndTxn):                  now(0, 5, (*call).endTxn),
		int16(kmsg.TxnOffsetCommit):         later(0, 5, (*call).txnOffsetCommit),
		int16(kmsg.DescribeConfigs):         now(0, 4, (*call).describeConfigs),
		int16(kmsg.AlterConfigs):            now(0, 2, (*call).alterConfigs),
		int16(kmsg.DescribeLogDirs):         now(0, 4, (*call).describeLogDirs),
		int16(kmsg.CreatePartitions):        now(0, 3, (*call).createPartitions),
		int16(kmsg.DeleteGroups):            now(0, 2, (*call).deleteGroups),
		int16(kmsg.IncrementalAlterConfigs): now(0, 1, (*call).incrementalAlterConfigs),
		int16(kmsg.OffsetDelete):            now(0, 0, (*call).deleteOffsets),
		int16(kmsg.DescribeCluster):         now(0, 2, (*call).describeCluster),
		int16(kmsg.DescribeProducers):       now(0, 0, (*call).describeProducers),
		int16(kmsg.DescribeTransactions):    now(0, 0, (*call).describeTransactions),
		int16(kmsg.ListTransactions):        now(0, 1, (*call).listTransactions),
	}
}
