// # TenonEtcdMessages
//
// ## Purpose
//
// This module has the messages of etcd's protocol, as Protocol Buffers and as JSON.
//
// ## Invariants
//
// - Only deploy/generate-etcd-messages writes etcd.pb.swift.
//
// ## Where to read first
//
// etcd.proto.
