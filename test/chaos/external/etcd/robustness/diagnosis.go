// Finds the place in a history at which the search for a linearization got stuck.

package main

import (
	"fmt"

	"github.com/anishathalye/porcupine"
	"go.etcd.io/etcd/tests/v3/robustness/model"
	"go.etcd.io/etcd/tests/v3/robustness/report"
	"go.etcd.io/etcd/tests/v3/robustness/validate"
)

// describeObstacle names the first completed request that the longest partial linearization lacks.
func describeObstacle(result validate.LinearizationResult, reports []report.ClientReport) string {
	var longest []porcupine.Operation
	for _, partition := range result.Info.PartialLinearizationsOperations() {
		for _, operations := range partition {
			if len(operations) > len(longest) {
				longest = operations
			}
		}
	}
	type key struct {
		client int
		call   int64
	}
	placed := map[key]bool{}
	for _, operation := range longest {
		placed[key{operation.ClientId, operation.Call}] = true
	}
	var first *porcupine.Operation
	for _, client := range reports {
		for _, operation := range client.KeyValue {
			isOpen := operation.Output.(model.MaybeEtcdResponse).Error != ""
			if isOpen || placed[key{operation.ClientId, operation.Call}] {
				continue
			}
			if first == nil || operation.Return < first.Return {
				first = &operation
			}
		}
	}
	if first == nil {
		return ""
	}
	request := result.Model.DescribeOperation(first.Input, first.Output)
	return fmt.Sprintf(", after %d requests, at %s (called at %d ns)", len(longest), request, first.Call)
}
