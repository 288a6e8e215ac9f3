// Keeps etcd's compaction loop alive when a node reports an old revision.
//
// The loop panics if the first node's status is behind the last compaction. That is legitimate while a node
// catches up after losing its disk, and it happens in the negative control, whose history must reach the
// validation.

package main

import (
	"context"

	"go.etcd.io/etcd/tests/v3/robustness/client"
	"go.etcd.io/etcd/tests/v3/robustness/traffic"
	"go.uber.org/zap"
)

type restartingCompaction struct {
	traffic.Traffic
	logger *zap.Logger
}

func (r restartingCompaction) RunCompactLoop(
	ctx context.Context, compactor *client.RecordingClient, param traffic.RunCompactLoopParam,
) {
	defer func() {
		if cause := recover(); cause != nil {
			r.logger.Warn("Restarting the compaction loop", zap.Any("cause", cause))
			r.RunCompactLoop(ctx, compactor, param)
		}
	}()
	r.Traffic.RunCompactLoop(ctx, compactor, param)
}
