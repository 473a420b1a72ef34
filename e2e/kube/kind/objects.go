package kind

import (
	"errors"
	"fmt"
	"strings"
)

// Metadata of any object.
type Metadata struct {
	Name              string            `json:"name"`
	Namespace         string            `json:"namespace"`
	UID               string            `json:"uid"`
	Generation        int64             `json:"generation"`
	ResourceVersion   string            `json:"resourceVersion"`
	Labels            map[string]string `json:"labels"`
	Finalizers        []string          `json:"finalizers"`
	DeletionTimestamp string            `json:"deletionTimestamp"`
}

// Condition of an object.
type Condition struct {
	Type    string `json:"type"`
	Status  string `json:"status"`
	Reason  string `json:"reason"`
	Message string `json:"message"`
}

func (c Condition) String() string {
	return fmt.Sprintf("%s is %q, %s: %s", c.Type, c.Status, c.Reason, c.Message)
}

// Nodes is a list of them.
type Nodes struct {
	Items []struct {
		Metadata Metadata `json:"metadata"`
		Status   struct {
			Addresses []struct {
				Type    string `json:"type"`
				Address string `json:"address"`
			} `json:"addresses"`
		} `json:"status"`
	} `json:"items"`
}

func (n *Nodes) address() (string, error) {
	found := ""
	for _, node := range n.Items {
		for _, a := range node.Status.Addresses {
			if a.Type == "InternalIP" && (found == "" || !strings.Contains(node.Metadata.Name, controlPlane)) {
				found = a.Address
			}
		}
	}
	if found == "" {
		return "", errors.New("no node has an address")
	}
	return found, nil
}

// Namespace says in its conditions what keeps it from going.
type Namespace struct {
	Status struct {
		Conditions []Condition `json:"conditions"`
	} `json:"status"`
}

// Pod is what the cases look at.
type Pod struct {
	Metadata Metadata `json:"metadata"`
	Spec     struct {
		NodeName string `json:"nodeName"`
	} `json:"spec"`
	Status struct {
		Phase             string      `json:"phase"`
		Conditions        []Condition `json:"conditions"`
		ContainerStatuses []struct {
			Name         string `json:"name"`
			ContainerID  string `json:"containerID"`
			RestartCount int    `json:"restartCount"`
		} `json:"containerStatuses"`
	} `json:"status"`
}

// Ready is false of a pod that is being deleted.
func (p *Pod) Ready() bool {
	return p.Metadata.DeletionTimestamp == "" && ConditionOf(p.Status.Conditions, "Ready").Status == "True"
}

// Restarts of all its containers.
func (p *Pod) Restarts() int {
	count := 0
	for _, container := range p.Status.ContainerStatuses {
		count += container.RestartCount
	}
	return count
}

// ConditionOf a type; one without a status if there is none.
func ConditionOf(conditions []Condition, kind string) Condition {
	for _, c := range conditions {
		if c.Type == kind {
			return c
		}
	}
	return Condition{Type: kind}
}

// KDB is a KDBCluster.
type KDB struct {
	Metadata Metadata `json:"metadata"`
	Status   struct {
		ObservedGeneration int64  `json:"observedGeneration"`
		ClusterID          string `json:"clusterID"`
		Members            string `json:"members"`
		Version            string `json:"version"`
		ProxyReplicas      int    `json:"proxyReplicas"`
		Groups             []struct {
			GID int `json:"gid"`
		} `json:"groups"`
		Scaling struct {
			Reason    string `json:"reason"`
			SlotsLeft int    `json:"slotsLeft"`
		} `json:"scaling"`
		Conditions []Condition `json:"conditions"`
	} `json:"status"`
}

// Trouble says why the cluster is not Ready; empty: it is, as its newest spec wants it.
func (k *KDB) Trouble() string {
	ready := ConditionOf(k.Status.Conditions, "Ready")
	switch {
	case k.Status.ObservedGeneration != k.Metadata.Generation:
		return fmt.Sprintf("the operator has seen generation %d of %d", k.Status.ObservedGeneration, k.Metadata.Generation)
	case ready.Status != "True":
		return ready.String()
	}
	return ""
}

// Unfinished says what the operator still has to do; empty: nothing, and the cluster is Ready.
func (k *KDB) Unfinished() string {
	if trouble := k.Trouble(); trouble != "" {
		return trouble
	}
	if progressing := ConditionOf(k.Status.Conditions, "Progressing"); progressing.Status != "False" {
		return progressing.String()
	}
	return ""
}

// Service is what the cases look at.
type Service struct {
	Spec struct {
		Ports []struct {
			Name     string `json:"name"`
			NodePort int    `json:"nodePort"`
		} `json:"ports"`
	} `json:"spec"`
}

// NodePort of a port by name; 0: it has none.
func (s *Service) NodePort(name string) int {
	for _, port := range s.Spec.Ports {
		if port.Name == name {
			return port.NodePort
		}
	}
	return 0
}
