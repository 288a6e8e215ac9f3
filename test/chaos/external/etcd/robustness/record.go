// Runs etcd's traffic until standard input is closed, and saves what the clients saw in etcd's report format.

package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"sync"
	"time"

	"go.etcd.io/etcd/tests/v3/robustness/client"
	"go.etcd.io/etcd/tests/v3/robustness/identity"
	"go.etcd.io/etcd/tests/v3/robustness/report"
	"go.etcd.io/etcd/tests/v3/robustness/traffic"
	"go.uber.org/zap"
	"golang.org/x/time/rate"
)

var mixes = map[string]traffic.Traffic{"etcd": traffic.EtcdPutDeleteLease, "kubernetes": traffic.Kubernetes}

func record(logger *zap.Logger, directory, mixName string, endpoints []string) error {
	mix, found := mixes[mixName]
	if !found {
		return fmt.Errorf("unknown traffic %q", mixName)
	}
	// With etcd's 200 ms, too few requests would succeed on a slow machine.
	traffic.RequestTimeout = time.Second

	ctx := context.Background()
	ids, start := identity.NewIDProvider(), time.Now()
	clients, watchers := client.NewSet(ids, start), client.NewSet(ids, start)
	if err := traffic.CheckEmptyDatabaseAtStart(ctx, logger, endpoints, clients); err != nil {
		return err
	}

	// One watcher on each node follows the whole history, up to the last revision.
	lastRevision, watchError := make(chan int64, 1), make(chan error)
	go func() {
		watchError <- client.CollectClusterWatchEvents(ctx, client.CollectClusterWatchEventsParam{
			Lg: logger, Endpoints: endpoints, MaxRevisionChan: lastRevision, ClientSet: watchers,
		})
	}()
	if err := runTraffic(ctx, logger, mix, endpoints, clients); err != nil {
		return err
	}
	revision, err := writeBeyond(ctx, report.OperationsMaxRevision(clients.Reports()), endpoints, watchers)
	if err != nil {
		return err
	}
	lastRevision <- revision
	if err := <-watchError; err != nil {
		return err
	}

	detail := &report.TrafficDetail{ExpectUniqueRevision: mix.ExpectUniqueRevision()}
	history, err := report.NewTestReport(logger, directory, nil, detail)
	if err != nil {
		return err
	}
	history.SetClientReports(slices.Concat(clients.Reports(), watchers.Reports()))
	return history.SaveEtcdData()
}

// runTraffic sends requests, opens watches and compacts the store, until standard input is closed.
func runTraffic(
	ctx context.Context, logger *zap.Logger, mix traffic.Traffic, endpoints []string, clients *client.ClientSet,
) error {
	load, watches, compaction := traffic.KeyValueMedium, traffic.WatchDefault, traffic.CompactionDefault
	// The search for a linearization grows exponentially with the number of concurrent requests, and on a busy
	// machine nearly all clients wait at once. So each node gets one client of each kind instead of two.
	load.MemberClientCount, load.ClusterClientCount = len(endpoints), 1
	watches.MemberClientCount, watches.ClusterClientCount = len(endpoints), 0
	limiter := rate.NewLimiter(rate.Limit(load.MaximalQPS), load.BurstableQPS)
	keys, objects := traffic.NewKeyStore(10, "key"), traffic.NewKubernetesStorage()
	finish := make(chan struct{})
	var loops sync.WaitGroup
	err := errors.Join(
		traffic.SimulateKeyValueTraffic(ctx, &loops, &load, endpoints, clients, mix, traffic.RunTrafficLoopParam{
			QPSLimiter: limiter, KeyStore: keys, Storage: objects, Finish: finish,
			IDs: clients.IdentityProvider(), LeaseIDStorage: identity.NewLeaseIDStorage(),
			NonUniqueRequestConcurrencyLimiter: traffic.NewConcurrencyLimiter(load.MaxNonUniqueRequestConcurrency),
		}),
		traffic.SimulateWatchTraffic(ctx, &loops, &watches, endpoints, clients, mix, traffic.RunWatchLoopParam{
			QPSLimiter: limiter, KeyStore: keys, Storage: objects, Finish: finish, Config: watches, Logger: logger,
		}),
		traffic.SimulateCompactionTraffic(ctx, &loops, &compaction, endpoints, clients, restartingCompaction{mix, logger},
			traffic.RunCompactLoopParam{Period: compaction.Period, Finish: finish}),
	)
	if err == nil {
		_, err = io.Copy(io.Discard, os.Stdin)
	}
	close(finish)
	loops.Wait()
	return err
}

// writeBeyond ends the history with a successful write, which etcd's validation requires, and returns its
// revision. If the store has lost revisions, it writes until it has passed them, so that the watchers end.
func writeBeyond(ctx context.Context, highest int64, endpoints []string, set *client.ClientSet) (int64, error) {
	writer, err := set.NewClient(endpoints)
	if err != nil {
		return 0, err
	}
	for {
		response, err := writer.Put(ctx, "last", fmt.Sprint(set.IdentityProvider().NewRequestID()))
		if err != nil {
			return 0, err
		}
		if response.Header.Revision > highest {
			return response.Header.Revision, nil
		}
	}
}
