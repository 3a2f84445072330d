/** Types generated from proto/, nothing else. `npm run generate` writes src/gen. */
export * from './gen/spiffe/workloadapi_pb.js';
export * from './gen/witan/common/v1/common_pb.js';
export * from './gen/witan/peer/v1/clock_pb.js';
export * from './gen/witan/peer/v1/lead_pb.js';
export * from './gen/witan/peer/v1/peer_pb.js';
export * from './gen/witan/peer/v1/stop_pb.js';
export * from './gen/witan/user/v1/approvals_pb.js';
export * from './gen/witan/user/v1/backup_pb.js';
export * from './gen/witan/user/v1/cluster_pb.js';
export * from './gen/witan/user/v1/rotation_pb.js';
export * from './gen/witan/user/v1/secrets_pb.js';
export * from './gen/witan/user/v1/user_pb.js';
export * from './gen/witan/user/v1/volumes_pb.js';
export * from './gen/witan/workload/v1/tokens_pb.js';
export * from './gen/witan/workload/v1/volumes_pb.js';
export * from './gen/witan/workload/v1/workload_pb.js';
