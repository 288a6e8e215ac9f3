// Passes a recorded history to etcd's validation, and writes the result to verdict.json in its directory.
//
// The validation needs the requests that the cluster has persisted, and reads them from etcd's write-ahead
// logs. So each file NODE.requests, a JSON array of encoded InternalRaftRequests, becomes such a log first.

package main

import (
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"time"

	"go.etcd.io/etcd/server/v3/storage/wal"
	"go.etcd.io/etcd/tests/v3/robustness/model"
	"go.etcd.io/etcd/tests/v3/robustness/report"
	"go.etcd.io/etcd/tests/v3/robustness/validate"
	"go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"
)

const linearizationTimeout = 5 * time.Minute

type verdict struct {
	// A result is "Success", the reason for a failure, or empty if the validation did not get that far.
	Results map[string]string `json:"results"`
	Counts  map[string]int    `json:"counts"`
}

func validateHistory(logger *zap.Logger, directory string) error {
	reports, reportsErr := report.LoadClientReports(directory)
	detail, detailErr := report.LoadTrafficDetail(directory)
	persisted, persistedErr := loadPersisted(logger, directory)
	if err := errors.Join(reportsErr, detailErr, persistedErr); err != nil {
		return err
	}
	config := validate.Config{ExpectRevisionUnique: detail.ExpectUniqueRevision}
	result := validate.ValidateAndReturnVisualize(logger, config, reports, persisted, linearizationTimeout)
	linearization := result.Linearization.String()
	if result.Linearization.Error() != nil {
		linearization += describeObstacle(result.Linearization, reports)
	}
	text, err := json.Marshal(verdict{
		Results: map[string]string{
			"assumptions":   result.Assumptions.String(),
			"linearization": linearization,
			"watch":         result.Watch.String(),
			"serializable":  result.Serializable.String(),
		},
		Counts: count(reports),
	})
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(directory, "verdict.json"), text, 0o644)
}

// loadPersisted lets etcd's code parse the logs of all nodes and merge them into one.
func loadPersisted(logger *zap.Logger, directory string) ([]model.EtcdRequest, error) {
	files, err := filepath.Glob(filepath.Join(directory, "*.requests"))
	if err != nil {
		return nil, err
	}
	var dataDirectories []string
	for _, file := range files {
		dataDirectory := file + ".etcd"
		defer os.RemoveAll(dataDirectory)
		if err := writeLog(logger, file, filepath.Join(dataDirectory, "member", "wal")); err != nil {
			return nil, err
		}
		dataDirectories = append(dataDirectories, dataDirectory)
	}
	return report.PersistedRequests(logger, dataDirectories)
}

func writeLog(logger *zap.Logger, requestsFile, logDirectory string) error {
	text, err := os.ReadFile(requestsFile)
	if err != nil {
		return err
	}
	var requests [][]byte
	if err := json.Unmarshal(text, &requests); err != nil {
		return err
	}
	term := new(uint64(1))
	entries := make([]*raftpb.Entry, len(requests))
	for i, request := range requests {
		entries[i] = &raftpb.Entry{Term: term, Index: new(uint64(i + 1)), Data: request}
	}
	log, err := wal.Create(logger, logDirectory, nil)
	if err != nil {
		return err
	}
	state := &raftpb.HardState{Term: term, Commit: new(uint64(len(entries)))}
	return errors.Join(log.Save(state, entries), log.Close())
}

func count(reports []report.ClientReport) map[string]int {
	counts := map[string]int{}
	for _, client := range reports {
		counts["watch events"] += client.WatchEventCount()
		for _, operation := range client.KeyValue {
			request := operation.Input.(model.EtcdRequest)
			switch {
			case operation.Output.(model.MaybeEtcdResponse).Error != "":
				counts["failed requests"]++
			case request.Type == model.Range && request.Range.Revision != 0:
				counts["reads at a revision"]++
			case request.IsRead():
				counts["reads"]++
			default:
				counts["writes"]++
			}
		}
	}
	return counts
}
