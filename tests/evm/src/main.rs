//! A chain with one contract, for `crates/export/src/evm/tests.rs`. The argument names the chain's
//! rules, such as `Prague`.
//!
//! Each line of the input has an action and its data in hex. `create` deploys the contract, `call`
//! calls it, and `replace` sets the code of the first account that it has created. Each response is
//! a line with the gas of the transaction, and with its output in hex or `reverted`.

use revm::context::{ContextTr, TxEnv, result::ExecutionResult};
use revm::database::{CacheDB, EmptyDB};
use revm::handler::MainnetContext;
use revm::primitives::{Address, TxKind, hardfork::SpecId, hex};
use revm::state::{AccountInfo, Bytecode};
use revm::{ExecuteCommitEvm, ExecuteEvm, MainBuilder};

fn main() {
    let rules: SpecId =
        std::env::args().nth(1).and_then(|name| name.parse().ok()).expect("the rules");
    let mut evm = MainnetContext::new(CacheDB::<EmptyDB>::default(), rules).build_mainnet();
    let mut contract = Address::ZERO;
    for line in std::io::stdin().lines() {
        let line = line.unwrap();
        let (action, data) = line.split_once(' ').expect("an action and its data");
        let data = hex::decode(data).unwrap();
        let transaction = TxEnv::builder().data(data.clone().into()).gas_limit(15_000_000);
        let result = match action {
            "create" => evm.transact_commit(transaction.kind(TxKind::Create).build().unwrap()),
            "call" => {
                let call = transaction.kind(TxKind::Call(contract)).nonce(1);
                evm.transact(call.build().unwrap()).map(|done| done.result)
            }
            "replace" => {
                let account = AccountInfo::from_bytecode(Bytecode::new_raw(data.into()));
                evm.ctx.db_mut().insert_account_info(contract.create(1), account);
                println!("0 ");
                continue;
            }
            _ => panic!("unknown action: {action}"),
        };
        let result: ExecutionResult = result.unwrap();
        contract = result.created_address().unwrap_or(contract);
        let output = result.output().filter(|_| result.is_success());
        println!("{} {}", result.tx_gas_used(), output.map_or("reverted".to_owned(), hex::encode));
    }
}
