"""Lazily loaded bindings behave like the stock ones."""

import inspect
from typing import get_type_hints

import cdktf_cdktf_provider_aws as aws
import pytest
from cdktf import App, TerraformStack


def test_classes_are_defined_on_use() -> None:
    from cdktf_cdktf_provider_aws import mq_broker

    assert "MqBrokerLogs" not in vars(mq_broker)
    assert "MqBrokerLogs" in dir(mq_broker)
    assert "MqBrokerLogs" in str(get_type_hints(mq_broker.MqBroker.__init__)["logs"])
    assert get_type_hints(mq_broker.MqBroker.user.fget)["return"] is mq_broker.MqBrokerUserList
    assert (
        inspect.getsource(mq_broker.MqBroker.put_logs)
        .lstrip()
        .startswith('@jsii.member(jsii_name="putLogs")')
    )


@pytest.mark.parametrize(
    ("statement", "message"),
    [
        (
            "aws.vpc.Vpc(stack, 'vpc', cidr_block=7)",
            "type of argument cidr_block must be one of (str, NoneType)",
        ),
        ("aws.vpc.Vpc(stack, 7)", "type of argument id_ must be str; got int"),
        ("aws.vpc.Vpc(None, 'vpc')", "type of argument scope must be constructs.Construct"),
        ("aws.vpc.Vpc(stack, 'vpc', cidr='')", "unexpected keyword argument 'cidr'"),
        ("aws.nonsense", "module 'cdktf_cdktf_provider_aws' has no attribute 'nonsense'"),
        ("from cdktf_cdktf_provider_aws import nonsense", "cannot import name 'nonsense'"),
        ("import cdktf_cdktf_provider_nonsense", "No module named 'cdktf_cdktf_provider_nonsense'"),
        ("TerraformStack(stack.node.root, 'a b')", "It contains a whitespace character"),
    ],
)
def test_errors_are_the_usual_ones(statement: str, message: str) -> None:
    stack = TerraformStack(App(), "stack")
    with pytest.raises((AttributeError, ImportError, RuntimeError, TypeError)) as error:
        exec(statement, {"aws": aws, "stack": stack, "TerraformStack": TerraformStack})  # noqa: S102
    assert message in str(error.value)
