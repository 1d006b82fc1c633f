apiVersion: v2
name: zkpnet
description: A self-hosted service for Groth16 proofs of circom circuits
version: 0.4.0
appVersion: "0.4.0"
kubeVersion: ">=1.25.0-0"
