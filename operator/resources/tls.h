// How pods get their certificates and TLS settings.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "operator/api/cluster.h"

namespace kdb::resources {

// The decoded content of a Secret, by key.
using Files = std::map<std::string, std::string>;

// Keys of the Secret NAME-certificates. It also has ROLE.crt and ROLE.key for each role, and
// clients.crt and clients.key.
inline constexpr char kClients[] = "clients";
inline constexpr char kTrustFile[] = "ca.crt";                    // servers trust these CAs
inline constexpr char kClientsCaFile[] = "clients-ca.crt";        // clients should trust these
inline constexpr char kClientsTrustFile[] = "clients-trust.crt";  // these sign for clients

// The DOMAIN of the URIs kdb://DOMAIN/ROLE.
std::string TlsDomain(const api::Cluster& cluster);
// The role of a component's pods.
std::string RoleOf(const std::string& component);
// The names and addresses in the certificate that clients see.
std::vector<std::string> ClientHosts(const api::Cluster& cluster);

const char* StepName(api::TlsStep step);

// Adds the flags, volumes and variables of `cluster.pod_tls` to a pod's spec.
void AddTls(const api::Cluster& cluster, const std::string& component, kube::Json* spec);
// Lets a pod that only calls servers dial them in this role, if the cluster's pods use TLS.
void AddCallerTls(const api::Cluster& cluster, const std::string& role, kube::Json* pod);
// Annotations that tell a component's part of `cluster.pod_tls`. A pod without TLS has none.
kube::Json TlsAnnotations(const api::Cluster& cluster, const std::string& component);
// Reads them from a pod or a template. A proxy only dials, so its step is kOff or kRequire.
api::PodTls TlsOf(const kube::Json& pod);

}  // namespace kdb::resources
